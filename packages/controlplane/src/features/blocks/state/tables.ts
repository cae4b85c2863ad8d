/** The replicated tables of blocked clients. */
import type { AuditRow } from '../../../state/rows.ts';
import type { Table } from '../../../state/table.ts';

export interface BlockRow {
  /** Log time at which the block was last set or extended. */
  readonly sinceMs: number;
  /** Log time at which it ends, in whole seconds. The row is deleted up to a minute later. */
  readonly untilMs: number;
  readonly reason: string;
  readonly author: string;
}

export interface BlocksTables {
  /** By the canonical text of the address or network. */
  readonly blocks: Table<BlockRow>;
  /** This feature's part of the audit trail, by log index. It is separate so that frequent bans displace nothing else. */
  readonly blockAudit: Table<AuditRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends BlocksTables {}
}

declare module '../../../state/result.ts' {
  interface Notices {
    /** The keys of the blocks that a command has set or lifted. Expiry causes no notice. */
    readonly blocks: readonly string[];
  }
}
