/** Parses the settings of a node that issues its own certificate, and may admit other machines. */
import { createPrivateKey, type KeyObject } from 'node:crypto';
import { certificatesOf } from '@flotilla/shared/runtime';
import type { Reader } from './reader.ts';
import type { NodeSettings } from './types.ts';

const INITIAL_TOKEN = /^sha256:([0-9a-f]{64}) until (\S+)$/;

export function readAuthority(reader: Reader, adminToken: string | null): NodeSettings['authority'] {
  if (reader.text('tlsCaKey') === null) return null;
  for (const key of ['tlsCert', 'tlsKey', 'apiTlsCert', 'apiTlsKey'] as const)
    if (reader.text(key) !== null)
      reader.report(key, 'cannot be combined with tlsCaKey, with which the node issues its own certificate');
  if (reader.text('tlsCa') === null) reader.report('tlsCa', 'is missing; tlsCaKey needs the certificate of its CA');
  const [trustedPem, keyText] = [reader.file('tlsCa'), reader.file('tlsCaKey')];
  // The placeholder prevents further errors about missing TLS.
  const invalid = { trustedPem: '', certPem: '', keyPem: '', adminToken };
  if (trustedPem === null || keyText === null) return invalid;
  const key = parseKey(keyText);
  if (key?.asymmetricKeyDetails?.namedCurve !== 'prime256v1') {
    reader.report('tlsCaKey', 'is not an unencrypted ECDSA P-256 key, as "flotilla certs init" creates');
    return invalid;
  }
  // While the CA is being replaced, the file has two certificates.
  const certificate = certificatesOf(trustedPem).find((each) => each.ca && each.checkPrivateKey(key));
  if (certificate === undefined) {
    reader.report('tlsCaKey', 'is not the key of a CA certificate in tlsCa');
    return invalid;
  }
  const keyPem = key.export({ type: 'pkcs8', format: 'pem' }).toString();
  return { trustedPem, certPem: certificate.toString(), keyPem, adminToken };
}

export function readTlsFromSecret(reader: Reader): boolean {
  if (!reader.flag('tlsFromSecret')) return false;
  for (const key of ['tlsCa', 'tlsCaKey', 'tlsCert', 'tlsKey', 'apiTlsCa', 'apiTlsCert', 'apiTlsKey'] as const)
    if (reader.text(key) !== null)
      reader.report(key, 'cannot be combined with tlsFromSecret, with which the node issues its own certificate');
  return true;
}

function parseKey(pem: string): KeyObject | null {
  try {
    return createPrivateKey(pem);
  } catch {
    return null;
  }
}

export function readInitialJoinToken(reader: Reader): NodeSettings['initialJoinToken'] {
  const text = reader.text('initialJoinToken');
  if (text === null) return null;
  const [, hash, until = ''] = INITIAL_TOKEN.exec(text) ?? [];
  const expiresMs = Date.parse(until);
  if (hash !== undefined && expiresMs >= 0) return { hash, expiresMs };
  reader.report('initialJoinToken', 'is not "sha256:HEX until TIME"; remove it, and run "flotilla join-token"');
  return null;
}
