/** The replicated tables of the configuration, and their rows. */
import type { ListName, StoredBackend, StoredSettings, StoredSteering } from '@flotilla/shared';
import type { ListRows } from '../../../state/rows.ts';
import type { Table } from '../../../state/table.ts';

export interface BackendRow {
  readonly pool: string;
  readonly config: StoredBackend;
  /** Place in the shared memory of a node. Never changes while the backend exists. */
  readonly slot: number;
  /** Log time since which weight and state let it take new work. */
  readonly enabledSinceMs: number;
  /** What DNS says of it. Absent where the document has it. */
  readonly discovered?: DiscoveredRow;
}

export interface DiscoveredRow {
  /** As in its SRV record; 0 where there is none. */
  readonly priority: number;
  readonly weight: number;
  /** Weight that follows from it; another one was set by hand. */
  readonly share: number;
}

type ListTables = { readonly [L in ListName]: Table<ListRows[L]> };

export interface ConfigurationTables extends ListTables {
  /** By `pool/id`. */
  readonly backends: Table<BackendRow>;
  /** One row: `settings`. */
  readonly settings: Table<StoredSettings>;
  /** Names in the order of the document, by list. */
  readonly order: Table<readonly string[]>;
  /** One row once steering was configured. */
  readonly steering: Table<StoredSteering>;
}

declare module '../../../state/state.ts' {
  interface Tables extends ConfigurationTables {}
}
