/** What the leader has seen of the probes of apps. It is not replicated; guards judge by it. */
import type { ProbeOutcome } from '@flotilla/shared';

/** Times are values of `performance.now()`. */
export interface ProbeFailure {
  /** The first and the latest of the failures in a row. */
  readonly first: ProbeOutcome;
  readonly latest: ProbeOutcome;
  readonly sinceMs: number;
  /** From the start of the first to the end of the latest. */
  readonly forMs: number;
  readonly count: number;
}

export interface ProbeState {
  /** Names it without any part of its path that could be a token, such as `GET shop.example.com/orders/*`. */
  readonly label: string;
  /** The latest successful run of the probe, if this leader has seen one. */
  readonly passed: ProbeOutcome | null;
  /** Null unless its latest result is a failure. */
  readonly failure: ProbeFailure | null;
}

export interface ProbedApp {
  readonly name: string;
  /** The routes of all its hosts, as `listener/route ID`. */
  readonly routes: readonly string[];
  readonly probes: readonly ProbeState[];
}

export interface ProbeStates {
  /** Empty on a follower. */
  apps(): readonly ProbedApp[];
  /** Runs the probes of an app more often for a moment, and sends them to `pool` on the routes whose split has it. */
  hurry(app: string, pool: string | null): void;
}
