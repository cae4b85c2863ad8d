/** The replicated table of the secrets for TLS session tickets. */
import type { Table } from '../../../state/table.ts';

export interface TicketSecretRow {
  /** Encrypted, unless the cluster has no encryption key. */
  readonly sealed: string;
  /** The proposer's wall clock. */
  readonly createdMs: number;
}

/** The keys of the rows. */
export const [CURRENT, PREVIOUS] = ['current', 'previous'];

export interface TicketTables {
  readonly ticketSecrets: Table<TicketSecretRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends TicketTables {}
}
