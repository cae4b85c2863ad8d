/**
 * Gives each host name of a Gateway to one namespace. The specification would merge the routes of all namespaces, so
 * that any of them could take the paths of another by matching more specifically.
 */
import type { Binding, Parent } from './attachment.ts';
import type { CheckedGateway } from './gateways.ts';
import { intersect, widerPatterns } from './hosts.ts';
import type { Listener } from './listeners.ts';
import { type Condition, keyOf, namespaceOf, type Route } from './types.ts';

export const SHARING_ANNOTATION = 'flotilla.dev/share-hostnames';
const HOSTS_AT_END = /Host names: ([-a-z0-9.*, ]+)$/;

/** The message of a route's Accepted condition. It records the claims, so its format must not change. */
export const hostsMessage = (hosts: readonly string[]): string => `Host names: ${hosts.join(', ')}`;

export interface Claims {
  /** The bindings whose host name belongs to another namespace. */
  readonly refused: ReadonlySet<Binding>;
  /** Host names whose unmatched requests would otherwise reach a wildcard route of another namespace. */
  readonly closed: readonly Binding[];
  /**
   * Returns the names that stay on record while no listener of the route has them. Without the record, a passing mistake
   * in the Gateway would hand them to the oldest route. A name that another namespace now uses is dropped.
   */
  readonly retained: (route: Route) => readonly string[];
}

interface Claim {
  readonly binding: Binding;
  readonly namespace: string;
  /** A route without host names on a wildcard listener serves what is left. It claims no particular name. */
  readonly isFallback: boolean;
  /** Whether the route's status shows that it already has the name. */
  readonly isHeld: boolean;
}

/** `parents` must be sorted by the age of their routes. */
export function claimHosts(gateway: CheckedGateway, parents: readonly Parent[], controllerName: string): Claims {
  const refused = new Set<Binding>();
  if (gateway.object.metadata.annotations?.[SHARING_ANNOTATION] === 'true')
    return { refused, closed: [], retained: () => [] };
  const home = namespaceOf(gateway.object);
  const claims = parents.flatMap(({ route, bindings }): Claim[] => {
    const namespace = namespaceOf(route);
    // The owner of a Gateway commonly redirects HTTP to HTTPS for the host names of all namespaces.
    if (namespace === home && onlyRedirects(route)) return [];
    const held = heldHosts(route, gateway, controllerName);
    const hasHosts = (route.spec.hostnames ?? []).length > 0;
    return bindings.map((binding) => ({
      binding,
      namespace,
      isFallback: !hasHosts && binding.host.startsWith('*'),
      isHeld: held.includes(binding.host),
    }));
  });

  const owners = new Map<string, string>();
  const ownerOf = (patterns: readonly string[]): string | undefined =>
    patterns.map((pattern) => owners.get(pattern)).find((found) => found !== undefined);
  const wildcardUsers = new Map<string, Map<Listener, string>>();
  // Age alone is not enough, because an old route could be edited to take a name from a newer one.
  for (const { binding, namespace, isFallback, isHeld } of claims.toSorted((a, b) => +b.isHeld - +a.isHeld)) {
    const { host, listener } = binding;
    const patterns = isHeld || isFallback ? [host] : [host, ...widerPatterns(host)];
    const owner = ownerOf(patterns);
    const users = wildcardUsers.get(host) ?? new Map<Listener, string>();
    const rivals = [owner, ...(isFallback ? [users.get(listener)] : users.values())];
    if (rivals.some((rival) => rival !== undefined && rival !== namespace)) {
      refused.add(binding);
      continue;
    }
    if (!isFallback) owners.set(host, namespace);
    if (host.startsWith('*')) wildcardUsers.set(host, users.set(listener, namespace));
  }

  const closed = [...owners].flatMap(([host, owner]) =>
    widerPatterns(host)
      .flatMap((pattern) => [...(wildcardUsers.get(pattern) ?? [])])
      .filter(([, user]) => user !== owner && user !== home)
      .map(([listener]) => ({ listener, host })),
  );
  const byRoute = Map.groupBy(parents, ({ route }) => route);
  const retained = (route: Route): string[] => {
    const bound = new Set(byRoute.get(route)?.flatMap(({ bindings }) => bindings.map(({ host }) => host)));
    return [...new Set(heldHosts(route, gateway, controllerName)).difference(bound)]
      .filter((host) => intersect(host, route.spec.hostnames ?? []).includes(host))
      .filter((host) => {
        const owner = ownerOf([host, ...widerPatterns(host)]);
        return [owner, ...(wildcardUsers.get(host)?.values() ?? [])].every(
          (user) => user === undefined || user === namespaceOf(route),
        );
      });
  };
  return { refused, closed, retained };
}

function onlyRedirects({ spec }: Route): boolean {
  return spec.rules?.every(({ filters }) => filters?.some(({ type }) => type === 'RequestRedirect')) === true;
}

function heldHosts(route: Route, gateway: CheckedGateway, controllerName: string): string[] {
  return (route.status?.parents ?? []).flatMap(({ parentRef, controllerName: writer, conditions }) => {
    const parent = `${parentRef.namespace ?? namespaceOf(route)}/${parentRef.name}`;
    return writer === controllerName && parent === keyOf(gateway.object) ? recordedHosts(conditions) : [];
  });
}

export function recordedHosts(conditions: readonly Condition[]): string[] {
  const message = conditions.find(({ type }) => type === 'Accepted')?.message ?? '';
  // Errors come first in the message, and can quote the route. Only the end is entirely our own text.
  return HOSTS_AT_END.exec(message)?.[1]?.split(', ') ?? [];
}
