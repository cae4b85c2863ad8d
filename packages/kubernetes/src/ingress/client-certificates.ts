/** Translates the `auth-tls-*` annotations. As in ingress-nginx, they protect all Ingresses of a host. */
import { isDeepStrictEqual } from 'node:util';
import { resourceName } from '@flotilla/controlplane/provider';
import { regexError } from '@flotilla/shared/runtime';
import { PEM_MAX_CHARS, TEXT_MAX_CHARS } from '@flotilla/shared/schema';
import { type Annotations, Refusal } from './annotations.ts';
import type { Output } from './output.ts';
import { urlTemplate } from './templates.ts';
import type { Filter } from './types.ts';
import { caBundleOf, type Secret } from '../secret.ts';

export type CertificateFilter = Extract<Filter, { readonly type: 'client-certificate' }>;

export interface ClientAuth {
  readonly namespace: string;
  readonly secretName: string;
  readonly filter: CertificateFilter;
}

export function clientAuthOf(annotations: Annotations, namespace: string): ClientAuth | null {
  const reference = annotations.text('auth-tls-secret') ?? '';
  if (reference === '') return null;
  const secretName = reference.startsWith(`${namespace}/`) ? reference.slice(namespace.length + 1) : reference;
  if (secretName.includes('/')) throw new Refusal(`auth-tls-secret must name a Secret in the namespace ${namespace}`);
  const mode = annotations.text('auth-tls-verify-client') ?? 'on';
  if (!['on', 'optional', 'off'].includes(mode))
    throw new Refusal('auth-tls-verify-client must be on, optional or off');
  const depth = annotations.text('auth-tls-verify-depth');
  if (depth !== undefined && !/^\d+$/.test(depth)) throw new Refusal('auth-tls-verify-depth must be a whole number');
  const subjectRegex = annotations.text('auth-tls-match-cn') ?? null;
  if (subjectRegex !== null) {
    if (mode === 'off') throw new Refusal('auth-tls-match-cn cannot apply while auth-tls-verify-client is off');
    if (!subjectRegex.startsWith('CN=') || subjectRegex.length > TEXT_MAX_CHARS || regexError(subjectRegex) !== null)
      throw new Refusal('auth-tls-match-cn must be a regular expression in RE2 syntax that begins with CN=');
  }
  const errorPage = annotations.text('auth-tls-error-page') ?? '';
  if (errorPage !== '' && !/^https?:\/\/\S+$/.test(errorPage))
    throw new Refusal('auth-tls-error-page must be an http or https URL');
  const passesCertificate = annotations.flag('auth-tls-pass-certificate-to-upstream') === true;
  if (mode === 'off') return null;
  if (Number(depth) > 1)
    annotations.warnings.push(
      'auth-tls-verify-depth admits only clients whose issuer is in ca.crt; add intermediate CAs there.',
    );
  const filter: CertificateFilter = {
    type: 'client-certificate',
    ca: resourceName('ingress-ca', namespace, secretName),
    optional: mode === 'optional',
    // The length of a chain is unknown after a session has been resumed. The shortest chain is within every limit.
    directlyIssued: depth !== undefined,
    subjectRegex,
    errorUrl: errorPage === '' ? null : urlTemplate('auth-tls-error-page', errorPage),
    verifyHeader: 'ssl-client-verify',
    subjectHeader: 'ssl-client-subject-dn',
    issuerHeader: 'ssl-client-issuer-dn',
    certificateHeader: passesCertificate ? 'ssl-client-cert' : null,
  };
  return { namespace, secretName, filter };
}

/** Adds the CA of a host, and returns the filter for its routes. `classCa` is the PEM text of the class's own CA. */
export function certificateFilter(all: readonly ClientAuth[], classCa: string | null, output: Output) {
  const [first] = all;
  if (first === undefined) return null;
  if (all.some((other) => !isDeepStrictEqual(other, first)))
    throw new Refusal('its Ingresses have different auth-tls annotations; make them equal');
  const { namespace, secretName, filter } = first;
  const object = `Secret ${namespace}/${secretName}`;
  const secret = output.objects.get<Secret>('Secret', namespace, secretName);
  const certPem = caBundleOf(secret, 'Secret');
  if (certPem === '') throw new Refusal(`${object} does not exist, or has no PEM certificate in ca.crt`);
  if (certPem.length > PEM_MAX_CHARS)
    throw new Refusal(`${object} has more than ${PEM_MAX_CHARS} characters in ca.crt`);
  if ((secret?.data?.['ca.crl'] ?? '') !== '')
    throw new Refusal(`${object} has a ca.crl, but revocation lists are not supported`);
  if (classCa !== null && classCa !== certPem)
    throw new Refusal(`the class verifies all clients with another CA than ${object}; use the same, or another class`);
  output.add({ kind: 'certificate', name: filter.ca, object, value: { certPem } });
  return filter;
}
