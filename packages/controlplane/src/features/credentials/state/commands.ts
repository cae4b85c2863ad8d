/** The log commands about credentials. Their schemas and handlers are listed in `index.ts`. */
import type { RotationPhase } from '@flotilla/shared';
import type { Envelope } from '../../../state/commands.ts';
import type { CredentialReportRow, RotationRow } from './tables.ts';

/** Rejected unless `replaces` is the ID of the latest rotation, or empty if there was none. */
export interface RotationStart extends Envelope, Omit<RotationRow, 'phase'> {
  readonly type: 'rotation.start';
  readonly replaces: string;
}

/** Has no effect if the rotation has ended or is already past the phase. */
export interface RotationAdvance extends Envelope {
  readonly type: 'rotation.advance';
  readonly id: string;
  readonly phase: RotationPhase;
}

export interface CredentialsReport extends Envelope, CredentialReportRow {
  readonly type: 'credentials.report';
  readonly id: string;
}

/** Replaces each stored private key or secret whose `valueId` is `from`. It creates no revision. */
export interface CredentialsReseal extends Envelope {
  readonly type: 'credentials.reseal';
  readonly items: readonly { readonly from: string; readonly to: string }[];
}

export type CredentialCommand = RotationStart | RotationAdvance | CredentialsReport | CredentialsReseal;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly credentials: CredentialCommand;
  }
}
