/** The replicated tables of apps. They record what was applied and who owns what; the resources are in the configuration. */
import type { Table } from '../../../state/table.ts';

/** One version of an app. The state machine stores its JSON without parsing it, so the format needs no feature level. */
export interface VersionContent {
  /** The app as JSON, without private keys. */
  readonly app: string;
  /** What it was expanded to, as JSON. */
  readonly expansion: string;
  /** For a rollback, the revision of the version that it restores. */
  readonly restores?: number;
}

export interface ReplacedExpansion extends Pick<VersionRow, 'expansion' | 'owns'> {
  /** The revision of the update. */
  readonly untilRevision: number;
}

export interface VersionRow extends VersionContent {
  readonly revision: number;
  readonly at: number;
  readonly author: string;
  /** The keys that the app gets back if a guard undoes the next version. */
  readonly owns: readonly string[];
  /** What the version had before the leader updated it, oldest first. */
  readonly replaced?: readonly ReplacedExpansion[];
  /** Set if the app did not exist before. */
  readonly isFirst?: true;
  /** The revision with which a guard has undone this version. */
  readonly undoneRevision?: number;
  /** The first revision after this version in which the app did not exist, if it has been created again since. */
  readonly removedRevision?: number;
}

export interface AppRow {
  readonly name: string;
  /** The log index of the last command for the app, so that each one changes the digest of the table. */
  readonly index: number;
  /** Keys such as `host/shop.example.com` and `pool/shop`. They are claimed unless the app is removed. */
  readonly owns: readonly string[];
  /** Newest first. */
  readonly versions: readonly VersionRow[];
  /** Set while the app does not exist. Its row stays for a time, so that a rollback can restore it. */
  readonly removedRevision?: number;
}

export interface AppsTables {
  /** By name. */
  readonly apps: Table<AppRow>;
  /** The name of the app that owns each key. */
  readonly appClaims: Table<string>;
}

declare module '../../../state/state.ts' {
  interface Tables extends AppsTables {}
}
