/** The interface between the sources of resources (DNS, Kubernetes, Docker) and the reconciler that commits them. */
import type { Problem } from './state/reports.ts';
import type { Resource, ResourceKey } from './state/resources.ts';

export type Update<R = Resource> =
  /** Everything that the source has. Only this update removes resources that it does not name. It clears an error. */
  | {
      readonly type: 'complete';
      readonly resources: readonly R[];
      readonly problems?: readonly Problem[];
      /** Identifies the source of a provider that runs on each node, since several nodes may read the same one. */
      readonly origin?: string;
    }
  /** Changes since the previous update. Before a complete one, they can only add or replace resources. */
  | { readonly type: 'changed'; readonly resources: readonly R[]; readonly removed: readonly ResourceKey[] }
  /** Why the source is unreachable or stale, or null once it has recovered. Until then, nothing is removed. */
  | {
      readonly type: 'error';
      readonly message: string | null;
      /** True if the error cannot end by itself, so it never counts as planned work. */
      readonly needsOperator?: boolean;
    };

/** What the cluster has made of a provider's resources. */
export interface Outcome {
  /** The resources that were not accepted, and the listeners that a node cannot open. All others are in use. */
  readonly rejected: readonly (ResourceKey & {
    readonly object: string;
    readonly reason: string;
    /** The listener was accepted, and may work on other nodes. */
    readonly isUnbound?: true;
  })[];
  /** The IP address of each `address` resource that has one, by its name. */
  readonly addresses: Readonly<Record<string, string>>;
  /** The IP addresses that any provider has recently released and that are still free, if there are any. */
  readonly releasedIps?: readonly string[];
}

export interface Provider<R = Resource> {
  /** Runs until `signal` is aborted. If it throws, the reconciler keeps all resources and calls it again after a delay. */
  watch(signal: AbortSignal): AsyncIterable<Update<R>>;
  /** Called when all updates so far are committed, and whenever the outcome changes afterwards. */
  applied?(outcome: Outcome): void;
}
