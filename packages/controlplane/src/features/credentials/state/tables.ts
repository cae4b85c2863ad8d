/** The replicated tables about credentials. They hold only fingerprints, never a credential. */
import type { CredentialKind, RotationPhase } from '@flotilla/shared';
import type { Table } from '../../../state/table.ts';

export interface RotationItem {
  readonly kind: CredentialKind;
  /** Null if the operator creates the new credential and changes the files. */
  readonly next: string | null;
  readonly old: readonly string[];
}

export interface RotationRow {
  readonly id: string;
  readonly phase: RotationPhase;
  readonly items: readonly RotationItem[];
  /** The members at the start. No other replica can obtain the new credentials. */
  readonly replicas: readonly string[];
}

export interface CredentialReportRow {
  /** The encryption keys that the member has loaded. */
  readonly keyIds: readonly string[];
  /** Empty unless the member's latest reload failed. */
  readonly reloadError: string;
}

/** The key of the only row of `rotations`. */
export const LATEST = 'latest';

export interface CredentialTables {
  readonly rotations: Table<RotationRow>;
  /** By node ID. */
  readonly credentialReports: Table<CredentialReportRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends CredentialTables {}
}
