/** The replicated tables of the problems that have lasted, and of the messages about them. */
import type { Problem } from '@flotilla/shared';
import type { Table } from '../../../state/table.ts';

export interface EndedProblem extends Problem {
  /** An ISO time. */
  readonly endedAt: string;
}

export interface Message {
  /** Every attempt to deliver the message carries the same id, from whichever node. */
  readonly id: string;
  readonly timeMs: number;
  /** The problems that began or became critical, worst first. */
  readonly problems: readonly Problem[];
  readonly ended: readonly EndedProblem[];
  /** How many more of each kind did not fit. */
  readonly omittedCount: number;
  readonly omittedEndedCount: number;
  /** If above 0, the webhook has missed so many messages, and `problems` has all that still last. */
  readonly droppedCount: number;
}

export interface OutboxRow {
  readonly message: Message;
  /** The webhooks that have not accepted the message yet, by the name of their secret. */
  readonly pending: readonly string[];
}

export interface WebhookRow {
  /** Why deliveries keep failing, or null. It never contains a part of the URL. */
  readonly error: string | null;
  /** The messages that were dropped and that the webhook has not been notified of. */
  readonly droppedCount: number;
}

export interface ProblemChange {
  readonly problem: Problem;
  /** Null if the problem began or became critical. */
  readonly endedAt: string | null;
}

export interface NotificationTables {
  /** By id. */
  readonly problems: Table<Problem>;
  /** By the id of the message, oldest first. */
  readonly outbox: Table<OutboxRow>;
  /** By the name of the secret. A configured webhook gets its row together with the problems that already last. */
  readonly webhooks: Table<WebhookRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends NotificationTables {}
}

declare module '../../../state/result.ts' {
  interface Notices {
    readonly problems: ProblemChange;
  }
}
