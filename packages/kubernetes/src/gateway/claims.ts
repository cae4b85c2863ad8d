/**
 * Gives each host name of a Gateway to one namespace. The specification would merge the routes of all namespaces, so
 * that any of them could take the paths of another by matching more specifically.
 */
import { type HostOwner, type HostOwners, ownerKey, retainedOwners } from '../host-owners.ts';
import type { Binding, Parent } from './attachment.ts';
import { isTrustedSolver } from './challenges.ts';
import type { CheckedGateway } from './gateways.ts';
import { intersect, widerPatterns } from './hosts.ts';
import type { Listener } from './listeners.ts';
import { keyOf, namespaceOf, type ParentReference, type Route, type RouteKind } from './types.ts';

export const SHARING_ANNOTATION = 'flotilla.dev/share-hostnames';

export const scopeOf = (route: Route, { namespace = namespaceOf(route), name }: ParentReference): string =>
  `Gateway ${namespace}/${name}`;

export interface Claims {
  /** The bindings whose host name belongs to another namespace. */
  readonly refused: ReadonlySet<Binding>;
  /** Host names whose unmatched requests would otherwise reach a wildcard route of another namespace. */
  readonly closed: readonly Binding[];
  readonly granted: HostOwners;
  /** Whether another namespace now has a wildcard that includes the host. */
  readonly isTaken: (owner: HostOwner) => boolean;
}

interface Claim {
  readonly binding: Binding;
  readonly claimant: HostOwner;
  /** A route without host names on a wildcard listener serves what is left. It claims no particular name. */
  readonly isFallback: boolean;
  /** Whether the namespace already owns the name. */
  readonly isHeld: boolean;
}

/** `parents` must be sorted by the age of their routes. `held` has the `ownerKey` of each present owner. */
export function claimHosts(gateway: CheckedGateway, parents: readonly Parent[], held: ReadonlySet<string>): Claims {
  const home = namespaceOf(gateway.object);
  const claims = parents.flatMap((parent): Claim[] => {
    const { kind, route, reference, bindings } = parent;
    const namespace = namespaceOf(route);
    if (redirectsAtHome(route, reference) || isTrustedSolver(parent)) return [];
    const hasHosts = (route.spec.hostnames ?? []).length > 0;
    return bindings.map((binding) => {
      const { host } = binding;
      const claimant = { scope: scopeOf(route, reference), host, namespace, object: `${kind} ${keyOf(route)}` };
      return { binding, claimant, isFallback: !hasHosts && host.startsWith('*'), isHeld: held.has(ownerKey(claimant)) };
    });
  });
  const refused = new Set<Binding>();
  if (gateway.object.metadata.annotations?.[SHARING_ANNOTATION] === 'true')
    return { refused, closed: [], granted: claims.map(({ claimant }) => claimant), isTaken: () => false };

  const owners = new Map<string, string>();
  const ownerOf = (patterns: readonly string[]): string | undefined =>
    patterns.map((pattern) => owners.get(pattern)).find((found) => found !== undefined);
  const wildcardUsers = new Map<string, Map<Listener, string>>();
  // Age alone is not enough, because an old route could be edited to take a name from a newer one.
  for (const { binding, claimant, isFallback, isHeld } of claims.toSorted((a, b) => +b.isHeld - +a.isHeld)) {
    const { host, listener } = binding;
    const { namespace } = claimant;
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
  const granted = claims.filter(({ binding }) => !refused.has(binding)).map(({ claimant }) => claimant);
  const isTaken = ({ scope, host, namespace }: HostOwner): boolean =>
    scope === `Gateway ${keyOf(gateway.object)}` && (ownerOf(widerPatterns(host)) ?? namespace) !== namespace;
  return { refused, closed, granted, isTaken };
}

/** Returns the owners whose routes have lost their listener or Gateway. A passing mistake must not release their hosts. */
export function retainHosts(
  previous: HostOwners,
  claims: readonly Claims[],
  routes: readonly { readonly kind: RouteKind; readonly route: Route }[],
): HostOwner[] {
  const byObject = new Map<string, Route>(routes.map(({ kind, route }) => [`${kind} ${keyOf(route)}`, route]));
  const claimants = new Map<string, string>();
  for (const [object, route] of byObject)
    for (const reference of route.spec.parentRefs ?? [])
      for (const host of route.spec.hostnames ?? []) {
        const namespace = namespaceOf(route);
        if (!redirectsAtHome(route, reference))
          claimants.getOrInsert(ownerKey({ scope: scopeOf(route, reference), host, namespace }), object);
      }
  // A route can also have got its name from a listener. It keeps that name for as long as it would accept it.
  const stillAccepts = ({ scope, host, object }: HostOwner): boolean => {
    const route = byObject.get(object);
    if (route?.spec.parentRefs?.some((it) => scopeOf(route, it) === scope && !redirectsAtHome(route, it)) !== true)
      return false;
    return intersect(host, route.spec.hostnames ?? []).includes(host);
  };
  const granted = claims.flatMap((it) => it.granted);
  return retainedOwners(previous, granted, (owner) => {
    if (claims.some(({ isTaken }) => isTaken(owner))) return undefined;
    return stillAccepts(owner) ? owner.object : claimants.get(ownerKey(owner));
  });
}

/** The owner of a Gateway commonly redirects HTTP to HTTPS for the host names of all namespaces. That claims nothing. */
export function redirectsAtHome(route: Route, { namespace = namespaceOf(route) }: ParentReference): boolean {
  if (namespace !== namespaceOf(route)) return false;
  return route.spec.rules?.every(({ filters }) => filters?.some(({ type }) => type === 'RequestRedirect')) === true;
}
