/**
 * Records which namespace owns each host name. Kubernetes stores only when an object was created, not when it got a
 * host, so without this record a tenant could take a host by adding it to an older object.
 */
import type { Resource, ResourceValues } from '@flotilla/controlplane/provider';

export interface HostOwner {
  /** `Gateway NAMESPACE/NAME`, or the name of the HTTP listener of an IngressClass. */
  readonly scope: string;
  /** A name, a wildcard, or `*`. */
  readonly host: string;
  readonly namespace: string;
  /** One of the objects with which the namespace claims the host, such as `Ingress shop/cart`. */
  readonly object: string;
}

export type HostOwners = readonly HostOwner[];

export interface Submission {
  readonly kind: string;
  readonly claims: readonly { readonly object: string; readonly value: unknown }[];
}

const hostKey = ({ scope, host }: HostOwner): string => `${scope} ${host}`;
export const ownerKey = ({ scope, host, namespace }: Omit<HostOwner, 'object'>): string =>
  `${scope} ${host} ${namespace}`;

/** Returns those of `candidates` whose host has none of `owners`. */
export function withoutHostsOf(owners: HostOwners, candidates: HostOwners): HostOwner[] {
  const owned = new Set(owners.map(hostKey));
  return candidates.filter((candidate) => !owned.has(hostKey(candidate)));
}

/**
 * Returns the owners that stay on record although they are not served, for example while their class is deleted. A host
 * is released only if it is granted to another namespace, or if `claimantOf` finds no object that still claims it.
 */
export function retainedOwners(
  previous: HostOwners,
  granted: HostOwners,
  claimantOf: (owner: HostOwner) => string | undefined,
): HostOwner[] {
  return withoutHostsOf(granted, previous).flatMap((owner) => {
    const object = claimantOf(owner);
    return object === undefined ? [] : { ...owner, object };
  });
}

/** Each host is one resource, so that it changes hands in one step. */
export function hostResources(all: HostOwners): Resource[] {
  return Array.from(Map.groupBy(all, hostKey), ([name, group]) => {
    const [first] = group as [HostOwner];
    const objects = new Map<string, string>();
    for (const { namespace, object } of group) objects.getOrInsert(namespace, object);
    const owners = Array.from(objects, ([namespace, object]) => ({ namespace, object }));
    return { kind: 'host', name, object: first.object, value: { scope: first.scope, host: first.host, owners } };
  });
}

export function storedOwners(submissions: readonly Submission[]): HostOwner[] {
  return submissions
    .flatMap(({ kind, claims }) => (kind === 'host' ? claims : []))
    .flatMap(({ value }) => {
      const { scope, host, owners } = value as ResourceValues['host'];
      return owners.map((owner) => ({ scope, host, ...owner }));
    });
}
