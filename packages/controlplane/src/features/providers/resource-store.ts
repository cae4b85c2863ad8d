/** The reconciler's interface to the replicated state. It hides which log command carries the resources of a provider. */
import type { Outcome } from './provider.ts';
import type { Report } from './state/reports.ts';
import type { ResourceKey } from './state/resources.ts';

export interface Batch<R> {
  /** Each resource comes after those that it refers to. */
  readonly put: readonly R[];
  /** Each resource comes before those that it refers to. */
  readonly removed: readonly ResourceKey[];
}

export interface Handover {
  readonly from: ResourceKey;
  /** The resources that refer to `from`. */
  readonly users: readonly ResourceKey[];
}

export interface ResourceStore<R> {
  /** The stored resources of the provider, including rejected ones. */
  keys(): Iterable<ResourceKey>;
  has(key: ResourceKey): boolean;
  /** Routes and addresses are committed in ascending order of this key. */
  sortKeyOf?(resource: R): string;
  /** The `order` of a stored route. */
  orderOf?(key: ResourceKey): string | undefined;
  /** The approximate size of the change that would store the resource, or 0 if it is stored already. */
  pendingBytes(resource: R): number;
  /** Names the stored resource that has what this one asks for, such as its IP address. */
  handover?(resource: R): Handover | undefined;
  /** Resolves once the batch is applied on this node. If it rejects, the outcome is unknown. */
  commit(batch: Batch<R>): Promise<void>;
  /** Stores the condition of the provider, unless it is stored already. */
  report?(report: Report): Promise<void>;
  /** Records that the stored resources are all that the source has now. */
  confirm?(origin: string): Promise<void>;
  outcome?(): Outcome;
}
