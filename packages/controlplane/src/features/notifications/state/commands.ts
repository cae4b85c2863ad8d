/**
 * The log commands of notifications. Their schemas and handlers are in `index.ts`. A leader accepts commands of the
 * family `cluster` even if its disk is nearly full, which is one of the problems to report.
 */
import type { Problem } from '@flotilla/shared';
import type { Envelope } from '../../../state/commands.ts';

export interface ProblemUpdate {
  /** Problems to add or replace. Only a new one, or one that has become critical, causes a message. */
  readonly lasting: readonly Problem[];
  readonly ended: readonly { readonly id: string; readonly endedAt: string }[];
}

/** Records problems and queues the message about them in one step, so that a change of the leader cannot lose it. */
export interface NotifyProblems extends Envelope, ProblemUpdate {
  readonly type: 'cluster.problems';
}

export interface DeliveryReport {
  /** The name of the webhook's secret. */
  readonly webhook: string;
  /** The message, which need not be in the outbox. */
  readonly id: string;
  /** Null if the receiver accepted the message. */
  readonly error: string | null;
  /** The receiver will never accept this message, so it must not hold up the next ones. */
  readonly isDropped: boolean;
}

export interface NotifyDelivery extends Envelope, DeliveryReport {
  readonly type: 'cluster.delivery';
}

export type NotificationCommand = NotifyProblems | NotifyDelivery;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly notifications: NotificationCommand;
  }
}
