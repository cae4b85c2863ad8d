/** Turns TLS Secrets into certificates, for Gateways and Ingresses. */
import { type Resource, resourceName } from '@flotilla/controlplane/provider';
import { certificateFacts, checkCertificate } from '@flotilla/shared/runtime';
import { validateCertificate } from '@flotilla/shared/schema';
import type { Objects } from '../translator.ts';
import type { Secret } from '../secret.ts';

export type TlsSecret =
  | {
      readonly ok: true;
      readonly resource: Extract<Resource, { readonly kind: 'certificate' }>;
      /** The names for which a listener selects the certificate, in lower case. */
      readonly dnsNames: readonly string[];
    }
  | { readonly ok: false; readonly reason: string };

/** Checking a key takes a millisecond, which is too slow to repeat for all Secrets after each change. */
const checked = new WeakMap<Secret, TlsSecret>();

/**
 * The caller must have checked that its object may refer to the Secret. `user` becomes part of the resource's name, so
 * that two translators never return the same resource.
 */
export function tlsSecret(objects: Objects, namespace: string, name: string, user: 'gateway' | 'ingress'): TlsSecret {
  const secret = objects.get<Secret>('Secret', namespace, name);
  const object = `Secret ${namespace}/${name}`;
  if (secret === undefined) return { ok: false, reason: `${object} does not exist` };
  // ingress-nginx reads the keys of a Secret of any type.
  if (user === 'gateway' && secret.type !== 'kubernetes.io/tls')
    return { ok: false, reason: `${object} does not have the type kubernetes.io/tls` };
  const result = checkKeyPair(secret);
  if (!result.ok) return result;
  return { ...result, resource: { ...result.resource, name: resourceName(user, namespace, name) } };
}

export const checkKeyPair = (secret: Secret): TlsSecret => checked.getOrInsertComputed(secret, check);

function check({ data, metadata }: Secret): TlsSecret {
  const object = `Secret ${metadata.namespace}/${metadata.name}`;
  const decode = (key: string): string => Buffer.from(data?.[key] ?? '', 'base64').toString();
  const value = { certPem: decode('tls.crt'), keyPem: decode('tls.key') };
  // Without a key, the certificate would pass as a CA bundle.
  if (value.certPem === '' || value.keyPem === '') return { ok: false, reason: `${object} needs tls.crt and tls.key` };
  const shaped = validateCertificate({ name: 'secret', ...value });
  // The time affects only warnings: an expired certificate is still served.
  const [error] = shaped.ok ? checkCertificate(shaped.value, '', { authorities: [], nowMs: 0 }).errors : shaped.errors;
  if (error !== undefined) {
    // A message of the schema can quote the value, which must not reach a status or an Event.
    const message = shaped.ok ? error.message.replace('certPem', 'tls.crt') : 'is too long or not in PEM format';
    return { ok: false, reason: `${object}: ${error.path.endsWith('keyPem') ? 'tls.key' : 'tls.crt'} ${message}` };
  }
  const dnsNames = certificateFacts(value.certPem)?.dnsNames ?? [];
  return { ok: true, resource: { kind: 'certificate', name: '', object, value }, dnsNames };
}
