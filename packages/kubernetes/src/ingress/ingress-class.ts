/** Translates an IngressClass with its Ingresses to an address, two listeners and their routes. */
import {
  type AddressRequest,
  resourceName,
  type ResourceValues,
  type RouteInput,
} from '@flotilla/controlplane/provider';
import { canonicalIp } from '@flotilla/shared/schema';
import type { Settings } from '../listener-settings/check.ts';
import { NO_SETTINGS } from '../listener-settings/resolve.ts';
import { type HostOwners, ownerKey } from '../host-owners.ts';
import { Refusal } from './annotations.ts';
import { HEADER_DEFAULT_BYTES } from './buffers.ts';
import { certificatesOf } from './certificates.ts';
import { ANY_HOST, claimHosts } from './hosts.ts';
import { labelOf, type Output } from './output.ts';
import { ownerOf } from './owners.ts';
import { challengeRoutesOf, routesOf } from './routes.ts';
import { applyPolicy, settingsOf } from './settings.ts';
import { SNIPPETS_ANNOTATION } from './snippets.ts';
import type { Ingress, IngressClass } from './types.ts';

/** The default `proxy-body-size` of ingress-nginx. */
const BODY_DEFAULT_BYTES = 1_048_576;
const READABLE_NAME_MAX_CHARS = 200;

export interface TranslatedClass {
  /** The name of the address resource. */
  readonly address: string;
  /** The Ingresses of which at least one path is served. */
  readonly servedIngresses: ReadonlySet<Ingress>;
}

/** `ingresses` are sorted by age. */
export function translateClass(
  ingressClass: IngressClass,
  ingresses: readonly Ingress[],
  output: Output,
  { owners, settings = NO_SETTINGS }: { readonly owners: HostOwners; readonly settings?: Settings },
): TranslatedClass {
  const className = ingressClass.metadata.name;
  const object = `IngressClass ${className}`;
  const address = addAddress(ingressClass, output);
  const policy = {
    allowsSnippets: ingressClass.metadata.annotations?.[SNIPPETS_ANNOTATION] === 'true',
  };
  const classCa = settings.resources.find((resource) => resource.kind === 'certificate')?.value.certPem ?? null;
  for (const ingress of ingresses) {
    const { handling, warnings } = applyPolicy(ingress, policy);
    if (handling instanceof Refusal)
      output.warn(ingress, 'NotServed', `The Ingress is not served: ${handling.message}.`);
    for (const warning of warnings) output.warn(ingress, 'IgnoredAnnotation', warning);
  }

  const listeners = {
    http: resourceName('ingress', className, 'http'),
    https: resourceName('ingress', className, 'https'),
  };
  const held = new Set(owners.map(ownerKey));
  const { hosts, aliases } = claimHosts(ingressClass, ingresses, output, (ingress, host) =>
    held.has(ownerKey(ownerOf(listeners.http, host, ingress))),
  );
  for (const { name, ingress } of aliases.values()) output.owners.push(ownerOf(listeners.http, name, ingress));
  for (const [name, users] of hosts) for (const user of users) output.owners.push(ownerOf(listeners.http, name, user));
  if (!hosts.has(ANY_HOST)) hosts.set(ANY_HOST, []);
  const { tls, secureHosts } = certificatesOf(ingressClass, hosts, aliases, output);
  const servedIngresses = new Set<Ingress>();
  let passesThrough = false;
  for (const name of new Set([...hosts.keys(), ...aliases.keys()])) {
    const alias = aliases.get(name);
    const users = hosts.get(alias?.target ?? name) ?? [];
    const host = { name, ingresses: users, hasTls: secureHosts.has(name), classCa, ...(alias && { alias }) };
    const solvers = alias && hosts.get(name);
    const shared = { name, hasTls: host.hasTls, classCa, protectors: alias?.redirects ? [] : users };
    const challenges = solvers ? challengeRoutesOf({ ...shared, ingresses: solvers }, output) : [];
    for (const { key, order, ingress, http, https } of [...challenges, ...routesOf(host, output)]) {
      const add = (scheme: 'http' | 'https', route: RouteInput): void => {
        const value = { listener: listeners[scheme], order, route };
        // A route is attributed to the owner of its host, even if the host only refuses requests.
        const claimant = ingress ?? alias?.ingress ?? users[0];
        const owner = claimant === undefined ? object : labelOf(claimant);
        output.add({ kind: 'route', name: routeName(`${className} ${scheme}://${name} ${key}`), object: owner, value });
      };
      if (ingress !== undefined && https?.respond === undefined) servedIngresses.add(ingress);
      passesThrough ||= https?.passthrough === true;
      if (http !== undefined) add('http', http);
      if (https === undefined) continue;
      if (tls !== null) add('https', https);
      else if (https.passthrough === true) add('https', { ...https, passthrough: false });
    }
  }

  const addListener = (scheme: 'http' | 'https', value: Omit<ResourceValues['listener'], 'addresses'>): string =>
    output.add({ kind: 'listener', name: listeners[scheme], object, value: { ...value, addresses: [address] } });
  const headerLimit = headerLimitOf(servedIngresses);
  addListener('http', { ...httpListener('http', 80), ...headerLimit });
  if (tls !== null) addListener('https', { ...httpListener('https', 443), ...headerLimit, tls });
  // An https listener needs a certificate.
  else if (passesThrough) addListener('https', { port: 443, protocol: 'tls' });
  return { address, servedIngresses };
}

/** The headers of ingress-nginx are set once for the listener, so that they add nothing to the size of each route. */
function httpListener(protocol: 'http' | 'https', port: number): ResourceValues['listener'] {
  const set = { 'X-Forwarded-Port': String(port), 'X-Forwarded-Scheme': protocol, 'X-Scheme': protocol };
  return { port, protocol, maxRequestBodyBytes: BODY_DEFAULT_BYTES, filters: [{ type: 'headers', request: { set } }] };
}

/** The limit belongs to the listener, so the Ingress with the largest `proxy-buffer-size` sets it. */
function headerLimitOf(ingresses: ReadonlySet<Ingress>): { maxHeaderBytes?: number } {
  let maxHeaderBytes = 0;
  for (const { handling } of ingresses.values().map(settingsOf))
    if (!(handling instanceof Refusal)) maxHeaderBytes = Math.max(maxHeaderBytes, handling.headerBytes);
  return maxHeaderBytes > HEADER_DEFAULT_BYTES ? { maxHeaderBytes } : {};
}

const routeName = (text: string): string => (text.length <= READABLE_NAME_MAX_CHARS ? text : resourceName(text));

/** Returns the name of the resource. */
export function addAddress(ingressClass: IngressClass, output: Output): string {
  const { name } = ingressClass.metadata;
  const value = addressOf(ingressClass);
  return output.add({ kind: 'address', name: resourceName('ingress', name), object: `IngressClass ${name}`, value });
}

/** Invalid values are passed on, so that the class gets no address rather than one from another range. */
function addressOf(ingressClass: IngressClass): AddressRequest {
  const annotations = ingressClass.metadata.annotations ?? {};
  const [range, required] = [annotations['flotilla.dev/address-range'], annotations['flotilla.dev/addresses']];
  const isIpv6 = required?.includes(':') ?? annotations['flotilla.dev/ip-family']?.toLowerCase() === 'ipv6';
  return {
    family: isIpv6 ? 'ipv6' : 'ipv4',
    ...(range === undefined ? {} : { range }),
    ...(required === undefined ? {} : { required: canonicalIp(required) ?? required }),
  };
}
