/** The replicated tables that say whose secrets and uploaded certificates are. */
import type { Table } from '../../../state/table.ts';

export interface ItemOwnerRow {
  /** Null for the cluster. The app need not exist: a team stores a secret before it applies its file. */
  readonly app: string | null;
  /**
   * The `apps` of a token that stored the item before owners were recorded. The first of them to use it becomes its owner,
   * and until then `app` is only the first entry.
   */
  readonly team?: readonly string[];
  /** The other apps that may use the item, each with the log index of its permission. */
  readonly allowed: readonly { readonly app: string; readonly index: number }[];
  /** The log index at which the owner got the name. Earlier values were somebody else's. */
  readonly movedIndex: number;
  /** The log index at which an app last lost its permission. */
  readonly narrowedIndex?: number;
  /** The last renaming of the owner, which a guard or a rollback can undo. */
  readonly renamed?: { readonly from: string; readonly index: number };
  /** The ports on which the upgrade found this certificate of the cluster for an app. It is not offered there until it is moved. */
  readonly reservedOnPorts?: readonly number[];
  /** Set while the item does not exist. */
  readonly removedIndex?: number;
}

/** The times are log times. */
export interface AppDeletionRow {
  readonly deletedAt: number;
  /** The deletion after which another team took the name. What happened before is not that team's. */
  readonly replacedAt?: number;
}

export interface OwnerTables {
  /** By keys such as `secret/users`. A certificate that the file of an app lists belongs to that app, whatever its row says. */
  readonly itemOwners: Table<ItemOwnerRow>;
  /** The last deletion of each app that still has a row, by name. */
  readonly appDeletions: Table<AppDeletionRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends OwnerTables {}
}
