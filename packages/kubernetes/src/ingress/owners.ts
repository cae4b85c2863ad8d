/** Keeps the owners of hosts on record while their IngressClass is not served. */
import { resourceName } from '@flotilla/controlplane/provider';
import { type HostOwner, type HostOwners, ownerKey, retainedOwners } from '../host-owners.ts';
import { namesOf } from './hosts.ts';
import { labelOf } from './output.ts';
import type { Ingress } from './types.ts';

export const scopeOf = (className: string): string => resourceName('ingress', className, 'http');

export function ownerOf(scope: string, host: string, ingress: Ingress): HostOwner {
  return { scope, host, namespace: ingress.metadata.namespace ?? '', object: labelOf(ingress) };
}

/** `unserved` has the Ingresses by class. Those without one may have relied on any class as the default. */
export function retainHosts(
  previous: HostOwners,
  granted: HostOwners,
  unserved: readonly (readonly [className: string | undefined, readonly Ingress[]])[],
): HostOwner[] {
  const claimants = new Map<string, string>();
  const scopes = new Set(previous.map(({ scope }) => scope).filter((scope) => scope.startsWith('ingress-')));
  for (const [className, ingresses] of unserved)
    for (const scope of className === undefined ? scopes : scopes.intersection(new Set([scopeOf(className)])))
      for (const ingress of ingresses)
        for (const host of namesOf(ingress))
          claimants.getOrInsert(ownerKey(ownerOf(scope, host, ingress)), labelOf(ingress));
  return retainedOwners(previous, granted, (owner) => claimants.get(ownerKey(owner)));
}
