/** The replicated tables of the configuration, and their rows. */
import type {
  AppliedInput,
  ForwardedPorts,
  ListName,
  SecretConfig,
  StoredBackend,
  StoredListener,
  StoredSettings,
  StoredSteering,
} from '@flotilla/shared';
import type { ListRows } from '../../../state/rows.ts';
import type { Table } from '../../../state/table.ts';

export interface BackendRow {
  readonly pool: string;
  readonly config: StoredBackend;
  /** The backend's index in each node's shared memory. It never changes while the backend exists. */
  readonly slot: number;
  /** Log time since which the backend has been enabled with a nonzero weight. */
  readonly enabledSinceMs: number;
  /** What DNS or a provider reports about the backend. Absent for backends that are listed in the document. */
  readonly discovered?: DiscoveredRow;
}

export interface DiscoveredRow {
  /** Priority and weight from the SRV record, or 0 without one. */
  readonly priority: number;
  readonly weight: number;
  /** The backend weight derived from DNS. If the configured weight differs, an operator has overridden it. */
  readonly share: number;
  /** Set while a provided endpoint is terminating: the state to which it returns if it becomes ready again. */
  readonly stateIfReady?: StoredBackend['state'];
  /** Since level 9: the endpoint is about to exit, unlike one that drains only because its report is outdated. */
  readonly isExiting?: true;
}

export interface Owner {
  readonly provider: string;
  /** What the resource was derived from, such as `HTTPRoute shop/cart`. */
  readonly object: string;
}

export type StoredRoute = StoredListener['routes'][number];

export interface ProvidedRouteRow {
  readonly listener: string;
  readonly order: string;
  readonly route: StoredRoute;
  readonly owner: Owner;
  /** Since level 7: the row refuses the requests of a route that waits for room under the limit. */
  readonly isOverLimit?: true;
}

/** For an address whose traffic another program on the holder's machine forwards. Since feature level 7. */
export interface Forwarding {
  readonly ports: readonly ForwardedPorts[];
  /** The only nodes that may hold or announce the address. By default, all. */
  readonly nodes?: readonly string[];
}

export interface Allocation {
  /** The name of the `address` resource. */
  readonly name: string;
  /** In canonical form. */
  readonly ip: string;
  readonly forwarding?: Forwarding;
}

/** What has been allocated from `steering.addressRanges`. Both lists have their oldest entry first. */
export interface AllocationsRow {
  readonly allocated: readonly Allocation[];
  /** Free addresses that were in use before, with their last owner. */
  readonly released: readonly Allocation[];
}

export interface ServedCertificate {
  readonly certPem: string;
  readonly keyPem: string;
  /** The name that the encryption of the key is bound to. */
  readonly sealedFor: string;
}

/** What is served in addition to the document. Providers write these tables. */
interface ProvidedTables {
  /** Marks the listeners, pools, certificates and secrets that are not part of the document. By `kind/name`. */
  readonly owners: Table<Owner>;
  /** By name. */
  readonly providedRoutes: Table<ProvidedRouteRow>;
  /** The sorted IDs of the provided backends of each pool that has any. */
  readonly endpoints: Table<readonly string[]>;
  /** Has a single row once an address has been allocated. */
  readonly allocations: Table<AllocationsRow>;
}

/** A file that `apply` has submitted. See `inputs.ts`. */
export interface Input extends Pick<AppliedInput, 'file' | 'isEqual'> {
  /** The ID of the input that was its base. */
  readonly parent?: number;
  /** The compressed document, which the state machine never reads. */
  readonly packed: string;
  /** The values in the file, encrypted like those of the configuration. */
  readonly secrets: readonly SecretConfig[];
}

type ListTables = { readonly [L in ListName]: Table<ListRows[L]> };

export interface ConfigurationTables extends ListTables, ProvidedTables {
  /** By `pool/id`. */
  readonly backends: Table<BackendRow>;
  /** One row: `settings`. */
  readonly settings: Table<StoredSettings>;
  /** The item names of each list, in document order. */
  readonly order: Table<readonly string[]>;
  /** Has one row once steering has been configured. */
  readonly steering: Table<StoredSteering>;
  /** By ID, oldest first. */
  readonly inputs: Table<Input & AppliedInput>;
}

declare module '../../../state/state.ts' {
  interface Tables extends ConfigurationTables {}
}
