/**
 * Records which namespaces have routes for which hosts. Kubernetes stores only when an object was created, not when it
 * got a host, so without this record a tenant could take a host by adding it to an older object.
 */
import type { Resource } from '@flotilla/controlplane/provider';

interface ServedRoute {
  readonly listener: string;
  readonly route: { readonly match?: { readonly host?: string | null } };
}

interface Submission {
  readonly kind: string;
  readonly claims: readonly { readonly object: string; readonly value: unknown }[];
}

export type ServedHosts = ReadonlySet<string>;

/** `object` is like `Ingress shop/cart`, and its name is ignored. `host` is `*` for routes that match any host. */
export const servedKey = (listener: string, host: string, object: string): string =>
  `${listener} ${host} ${object.split('/', 1)[0]}`;

const servedKeyOf = ({ listener, route }: ServedRoute, object: string): string =>
  servedKey(listener, route.match?.host ?? '*', object);

/** The hosts of an IngressClass without routes stay on record, for example while its controller name is mistyped. */
export function translatedHosts(resources: readonly Resource[], previous: ServedHosts): ServedHosts {
  const routes = resources.filter((resource) => resource.kind === 'route');
  const hosts = new Set(routes.map(({ value, object }) => servedKeyOf(value, object)));
  const listeners = new Set(routes.map(({ value }) => value.listener));
  for (const key of previous.difference(hosts)) {
    const [listener = '', , kind] = key.split(' ');
    if (kind === 'Ingress' && !listeners.has(listener)) hosts.add(key);
  }
  return hosts;
}

/** Rejected routes count too, so that the record survives a change of leader while a class has no address. */
export function submittedHosts(submissions: readonly Submission[]): ServedHosts {
  const hosts = new Set<string>();
  for (const { object, value } of submissions.flatMap(({ kind, claims }) => (kind === 'route' ? claims : []))) {
    // A route whose conditions are invalid is stored as null.
    const { listener = '', route } = (value ?? {}) as Partial<ServedRoute>;
    if (route) hosts.add(servedKeyOf({ listener, route }, object));
  }
  return hosts;
}
