/** Lets the pages show an app like any other owner. The API reports it in a field of its own, because `owner` means a provider. */
import type { ResourceOwner, Topology, TopologyRoute } from '@flotilla/shared/api';

const APP = 'app';

export const isProvider = (owner: ResourceOwner | undefined): boolean => owner !== undefined && owner.provider !== APP;

/** Returns `cluster`, `app`, or the name of a provider. */
export const ownerKind = (owner: ResourceOwner | undefined): string => owner?.provider ?? 'cluster';

/** The pools of an app's route exist. If one is not listed, it is a pool of the cluster that a team's token cannot see. */
export const mayHaveHiddenPools = ({ app }: Pick<TopologyRoute, 'app'>): boolean => app !== undefined;

const withOwner = <T extends { readonly app?: string }>(item: T): T =>
  item.app === undefined ? item : { ...item, owner: { provider: APP, object: item.app } };

export const withAppOwners = (topology: Topology): Topology => ({
  ...topology,
  listeners: topology.listeners.map((listener) => withOwner({ ...listener, routes: listener.routes.map(withOwner) })),
  pools: topology.pools.map(withOwner),
});
