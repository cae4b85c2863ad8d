/** The log command for the secrets of TLS session tickets. Its schema and handler are in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';
import type { TicketSecretRow } from './tables.ts';

/** Stores a new current secret, and deletes the previous one. */
export interface TicketsRotate extends Envelope, TicketSecretRow {
  readonly type: 'tickets.rotate';
  /** Whether the replaced secret becomes the previous one. Otherwise it is deleted too. */
  readonly keepsReplaced: boolean;
}

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly tickets: TicketsRotate;
  }
}
