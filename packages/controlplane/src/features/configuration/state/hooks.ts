/** The hooks through which other features take part in changes of the configuration, in the same log entry. */
import type { Config, ErrorDetail, StoredBackend, StoredCertificate } from '@flotilla/shared';
import type { DiscoverConfig } from '@flotilla/shared/schema';
import type { Context } from '../../../state/context.ts';
import type { PoolRow, UndoRow } from '../../../state/rows.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import type { ResourcePut } from './commands.ts';
import type { Change, ConfigPlan, PlannedOk, ResourceCommand } from './plan-result.ts';
import type { ServedCertificate } from './tables.ts';

export interface BackendChange {
  /** Undefined for a new backend. */
  readonly before: StoredBackend | undefined;
  readonly after: StoredBackend;
  /** True if the backend is new, or its address or the port of its check has changed. */
  readonly hasMoved: boolean;
  readonly isPoolNew: boolean;
}

export interface ConfigurationHooks {
  /** Called after a write of a single secret or certificate has stored it. */
  readonly onResourceStored?: (context: Context, command: ResourcePut, isCreated: boolean) => void;
  /** Returns why a command may not write to its target, or null. Called before planning. */
  readonly ownershipError?: (state: ReadonlyState, command: ResourceCommand) => string | null;
  /** Returns what a valid plan would take from provided resources. The plan is rejected if there is anything. */
  readonly planConflicts?: (state: ReadonlyState, plan: ConfigPlan) => ErrorDetail[];
  /** Called right before the change of a command is committed. Returns why it must be rejected after all, or null. */
  readonly beforeChange?: (context: Context, planned: PlannedOk, command: Change) => string | null;
  /** Called after the rows of a plan have been written, unless it changes only weights and states. */
  readonly afterPlan?: (context: Context, plan: ConfigPlan, undo: UndoRow) => void;
  /** Called after a rollback to `revision`. */
  readonly afterRollback?: (context: Context, revision: number) => void;
  /** Called right before a guard commits the plan that undoes these revisions. */
  readonly beforeGuardUndo?: (context: Context, revisions: readonly number[], plan: ConfigPlan) => void;
  /** Returns why a plan must not undo the changes from `revision` on, or null. */
  readonly restoreError?: (state: ReadonlyState, plan: ConfigPlan, revision: number) => string | null;
  /** Returns the revisions that have replaced a value of the secret which a guard may still restore. */
  readonly undoableRevisions?: (state: ReadonlyState, secret: string) => number[];
  /** Returns the listeners of a document, with the certificates of apps reserved. `revision` is that of a rollback. */
  readonly withReservations?: (
    state: ReadonlyState,
    document: Pick<Config, 'listeners' | 'certificates'>,
    revision?: number,
  ) => Config['listeners'];
  /** Returns a digest of all apps, with which a command detects a concurrent change to any of them. */
  readonly digestOfApps?: (state: ReadonlyState) => string;
  /** Returns the name of the app that owns a key such as `host/shop.example.com`, if any. */
  readonly appOfKey?: (state: ReadonlyState, key: string) => string | undefined;
  /** Returns the keys that no app owns now, but that one may have owned at the revision, each with that app. */
  readonly keysReleasedSince?: (state: ReadonlyState, revision: number) => (readonly [key: string, app: string])[];
  /** Whether the secret or certificate with a key such as `secret/users` was stored for an app. */
  readonly isStoredForApp?: (state: ReadonlyState, key: string) => boolean;
  /** Called before the row of a pool is written, or removed if `next` is null. */
  readonly beforePoolChanges?: (context: Context, name: string, next: PoolRow | null) => void;
  /** Called after a plan has written or removed a pool and its backends. */
  readonly onPoolChanged?: (context: Context, name: string) => void;
  /** Called before the row of a certificate is written, or removed if `next` is null. */
  readonly beforeCertificateChanges?: (context: Context, name: string, next: StoredCertificate | null) => void;
  /** Called after a backend was added, or has got a new address or state. */
  readonly onBackendChanged?: (context: Context, key: string, change: BackendChange) => void;
  /** Called at the end of a plan for each backend that has moved or whose health check changed. */
  readonly reviewBackend?: (context: Context, key: string) => void;
  /** Called before the row of a backend is deleted. Its slot stays in use until a feature frees it. */
  readonly onBackendRemoved?: (state: State, key: string, slot: number) => void;
  /** Called if a new backend finds no free slot. Must free those of removed backends. */
  readonly onSlotsExhausted?: (state: State) => void;
  /** Returns the IDs of a pool's discovered backends, or undefined if the feature does not discover any for it. */
  readonly discoveredIds?: (state: ReadonlyState, pool: string) => readonly string[] | undefined;
  /** Returns the DNS query that found a pool's current backends, or undefined if there has been none. */
  readonly discoveredBy?: (state: ReadonlyState, pool: string) => Pick<DiscoverConfig, 'type' | 'name'> | undefined;
  /** Returns what a certificate authority has issued for an entry that has no certificate of its own. */
  readonly issuedCertificate?: (state: ReadonlyState, name: string) => ServedCertificate | undefined;
}

declare module '../../../state/feature.ts' {
  interface StateHooks extends ConfigurationHooks {}
}
