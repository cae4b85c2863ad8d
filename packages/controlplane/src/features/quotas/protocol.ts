/** What the two protocols for sharing limits have in common: exchange.ts for a few nodes, and hub/ for many. */
import { QUOTA_LEASE_MS, type Quotas } from '@flotilla/shared';
import type { LimitHolders } from '../../state/limit-holders.ts';

/** The caller must settle each call within this time. */
export const CALL_TIMEOUT_MS = QUOTA_LEASE_MS;
export const IDLE_ROUND_MS = 250;
/** Keeps a report below the size at which the API treats a body as long work. */
export const KEYS_PER_REPORT_COUNT = 2_048;

export interface ExchangeOptions {
  readonly self: string;
  /** Unique for each start of the control thread. */
  readonly session: string;
  readonly quotas: Quotas;
}

export interface Call {
  readonly to: string;
  readonly report: object;
}

/** Reports and replies must be validated as those of the same protocol. */
export interface Protocol {
  /** The members whose shares are reserved, and not available to this node. */
  readonly missing: readonly string[];
  /** Sets the nodes that use the limits. `members` must include this one. */
  setMembers(nodes: LimitHolders, nowMs: number): void;
  /** Returns the calls to make. Call it after every other event, on urgency, and at `nextTickMs`. */
  tick(nowMs: number): Call[];
  nextTickMs(nowMs: number): number;
  /** Handles a peer's report, and returns the reply. */
  receive(report: object, nowMs: number): object;
  /** Handles the result of a call. `reply` is null if it failed. */
  settle(to: string, reply: object | null, nowMs: number): void;
}
