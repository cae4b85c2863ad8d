/**
 * Validates the node's and the API's certificates before use: they must parse, match their keys and be accepted by
 * OpenSSL. Names and issuers are verified when connections are made.
 */
import { createSecureContext } from 'node:tls';
import { X509Certificate } from 'node:crypto';
import { errorText } from '@flotilla/shared';
import { certificateLabel, checkCertificates, subjectOf } from '@flotilla/shared/runtime';
import type { SettingKey } from './definitions.ts';
import type { NodeSettings } from './types.ts';

type Report = (key: SettingKey, message: string) => void;

export function checkTlsFiles({ tls, apiTls, apiTlsCa }: NodeSettings, report: Report): void {
  if (tls !== null) {
    checkAuthority('tlsCa', tls.ca, report);
    checkPair({ cert: 'tlsCert', key: 'tlsKey' }, tls, report);
  }
  if (apiTls !== null) checkPair({ cert: 'apiTlsCert', key: 'apiTlsKey' }, apiTls, report);
  if (apiTlsCa !== null) checkAuthority('apiTlsCa', apiTlsCa, report);
}

interface Pair {
  readonly cert: string;
  readonly key: string;
}

function checkPair(keys: Record<keyof Pair, SettingKey>, { cert, key }: Pair, report: Report): void {
  // An empty string means that the file could not be read, which has already been reported.
  if (cert === '' || key === '') return;
  const { errors } = checkCertificates([{ name: '', certPem: cert, keyPem: key }], Date.now());
  for (const { path, message } of errors) report(path.endsWith('keyPem') ? keys.key : keys.cert, message);
  if (errors.length > 0) return;
  try {
    createSecureContext({ cert, key });
  } catch (error) {
    report(keys.cert, `is invalid: ${errorText(error)}`);
  }
}

function checkAuthority(key: SettingKey, ca: string, report: Report): void {
  if (ca === '') return;
  const { errors } = checkCertificates([{ name: '', certPem: ca, keyPem: '' }], Date.now());
  for (const { message } of errors) report(key, message);
}

/** Checks reloaded certificates before the node switches to them. Returns why peers would reject them, or null. */
export function renewalError({ nodeId, tls, store }: NodeSettings): string | null {
  const { certPem = null, keyPem = null } = (store?.kind === 'etcd' && store.tls) || {};
  const [storeError] =
    certPem === null ? [] : checkCertificates([{ name: '', certPem, keyPem: keyPem ?? '' }], 0).errors;
  if (storeError !== undefined) return `storeTlsCert or storeTlsKey ${storeError.message}`;
  if (tls === null) return null;
  const certificate = new X509Certificate(tls.cert);
  const names = (certificate.subjectAltName ?? '').split(', ');
  const isNamed = names.includes(`DNS:${nodeId}`) || subjectOf(certificate).split(', ').includes(`CN=${nodeId}`);
  if (!isNamed) return `the certificate is for ${certificateLabel(certificate)}, not for ${nodeId}`;
  if (Date.parse(certificate.validTo) < Date.now()) return `the certificate expired on ${certificate.validTo}`;
  return null;
}
