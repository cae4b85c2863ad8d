/** Chooses the certificates of an IngressClass. Each is bound to the hosts of its Ingress, whatever names it contains. */
import { resourceName } from '@flotilla/controlplane/provider';
import type { ListenerInput } from '@flotilla/shared';
import { type KeyPair, selfSign } from '@flotilla/shared/runtime';
import { type TlsSecret, tlsSecret } from '../gateway/tls-secret.ts';
import { Refusal } from './annotations.ts';
import { type Alias, ANY_HOST, wildcardOf } from './hosts.ts';
import type { Output } from './output.ts';
import { settingsOf } from './settings.ts';
import type { Ingress, IngressClass } from './types.ts';

const DEFAULT_ANNOTATION = 'flotilla.dev/default-certificate';

export interface Certificates {
  /** Null if there is no certificate, and no host needs one. */
  readonly tls: NonNullable<ListenerInput['tls']> | null;
  /** The hosts for which an Ingress has configured TLS, even if its Secret is still missing. */
  readonly secureHosts: ReadonlySet<string>;
}

type Usable = Extract<TlsSecret, { readonly ok: true }>;

/** For classes that need TLS but have no certificate. It stays the same for the life of the thread. */
let selfSignedPair: KeyPair | undefined;

export const covers = (names: readonly string[], host: string): boolean =>
  names.includes(host) || names.includes(wildcardOf(host));

export function certificatesOf(
  ingressClass: IngressClass,
  hosts: ReadonlyMap<string, readonly Ingress[]>,
  aliases: ReadonlyMap<string, Alias>,
  output: Output,
): Certificates {
  const ofClass = defaultCertificate(ingressClass, output);
  // As in ingress-nginx, the default certificate replaces one that is for other names.
  const fitting = (own: Usable, host: string): Usable =>
    ofClass !== undefined && !covers(own.dnsNames, host) && covers(ofClass.dnsNames, host) ? ofClass : own;
  const byHost = new Map<string, string>();
  const secureHosts = new Set<string>();
  const lacking = new Set<Ingress>();
  const names = [...hosts, ...aliases.values().map(({ name, ingress }) => [name, [ingress]] as const)];
  for (const [host, ingresses] of names) {
    for (const ingress of ingresses) {
      const { isCanary, isPassthrough, handling, clientAuth } = settingsOf(ingress);
      const certificate = isCanary || isPassthrough || byHost.has(host) ? undefined : choose(ingress, host, output);
      if (certificate !== undefined) secureHosts.add(host);
      if (certificate) byHost.set(host, output.add(fitting(certificate, host).resource));
      const isForced = !isPassthrough && !(handling instanceof Refusal) && handling.redirectsToHttps === 'always';
      if (certificate === null || isForced || clientAuth !== null) lacking.add(ingress);
    }
  }
  for (const { name, target } of aliases.values()) {
    const certificate = byHost.get(target);
    if (certificate !== undefined) byHost.getOrInsert(name, certificate);
    if (secureHosts.has(target)) secureHosts.add(name);
  }
  const fallback = ofClass === undefined ? byHost.get(ANY_HOST) : output.add(ofClass.resource);
  byHost.delete(ANY_HOST);
  // Otherwise these hosts would get the wildcard's certificate, which can belong to another namespace.
  for (const [host] of names)
    if (fallback !== undefined && !byHost.has(host) && byHost.has(wildcardOf(host))) byHost.set(host, fallback);
  const certificates = [...new Set([...(fallback === undefined ? [] : [fallback]), ...byHost.values()])];
  if (certificates.length === 0 && lacking.size > 0) certificates.push(selfSigned(ingressClass, lacking, output));
  const tls = certificates.length === 0 ? null : { certificates, certificateByName: Object.fromEntries(byHost) };
  return { tls, secureHosts };
}

/** Like ingress-nginx, opens port 443 anyway, because port 80 redirects there. */
function selfSigned({ metadata }: IngressClass, users: ReadonlySet<Ingress>, output: Output): string {
  const message = `Clients get a self-signed certificate. Provide a TLS Secret, or set ${DEFAULT_ANNOTATION} on the IngressClass.`;
  for (const ingress of users) output.warn(ingress, 'SelfSignedCertificate', message);
  const name = resourceName('ingress-self-signed', metadata.name);
  const object = `IngressClass ${metadata.name}`;
  selfSignedPair ??= selfSign('Flotilla default certificate', '200101000000Z');
  return output.add({ kind: 'certificate', name, object, value: selfSignedPair });
}

/** Returns a certificate, null if the host needs the default one, or undefined if it has no TLS. */
function choose(ingress: Ingress, host: string, output: Output): Usable | null | undefined {
  const entries = (ingress.spec?.tls ?? []).map(({ hosts, secretName = '' }) => ({
    hosts: hosts?.map((name) => name.toLowerCase()) ?? [],
    secret:
      secretName === '' ? null : tlsSecret(output.objects, ingress.metadata.namespace ?? '', secretName, 'ingress'),
  }));
  const entry =
    entries.find(({ hosts }) => hosts.includes(host)) ??
    entries.find(({ secret }) => secret?.ok === true && covers(secret.dnsNames, host)) ??
    entries.find(({ hosts }) => covers(hosts, host)) ??
    entries.find(({ hosts }) => hosts.length === 0);
  if (entry === undefined) return undefined;
  const { secret } = entry;
  if (secret?.ok === true) return secret;
  if (secret !== null) output.warn(ingress, 'InvalidCertificate', `${host} has no certificate: ${secret.reason}.`);
  return null;
}

function defaultCertificate(ingressClass: IngressClass, output: Output): Usable | undefined {
  const reference = ingressClass.metadata.annotations?.[DEFAULT_ANNOTATION];
  if (reference === undefined) return undefined;
  const [namespace = '', name = ''] = reference.split('/');
  const secret = tlsSecret(output.objects, namespace, name, 'ingress');
  if (secret.ok) return secret;
  output.warn(ingressClass, 'InvalidCertificate', `${DEFAULT_ANNOTATION} must be NAMESPACE/NAME: ${secret.reason}.`);
  return undefined;
}
