/** The replicated tables of health checking, and their rows. */
import type { Verdict } from '@flotilla/shared';
import type { Table } from '../../../state/table.ts';

/** What one node's probes last said of a backend. */
export interface Observation {
  readonly node: string;
  readonly ok: boolean;
  readonly latencyMs: number;
  readonly detail: string;
  /** By the observer's own clock. */
  readonly atMs: number;
  /** Log time since which it says the same. */
  readonly sinceMs: number;
}

/** All observations of one backend, sorted by node. */
export type ObservationsRow = readonly Observation[];

export interface VerdictRow {
  /** What counts: probes, hold-down and ejection together. */
  readonly verdict: Verdict;
  /** What the observers last agreed on. */
  readonly probe: 'up' | 'down' | 'unknown';
  /** Log time of the last change of `verdict`. */
  readonly sinceMs: number;
  readonly reason: string;
  /** Log time at which it last became up. */
  readonly upSinceMs: number;
  /** Falls within the flap window; 0 once it was up for a whole window. */
  readonly flapCount: number;
  readonly lastDownMs: number;
  /** Stays down until this log time, whatever the observers say; 0: not held. */
  readonly holdUntilMs: number;
  /** Ejected until this log time; 0: not ejected. */
  readonly ejectedUntilMs: number;
  readonly ejectionCount: number;
  readonly lastEjectedMs: number;
  readonly ejectedBy: string;
}

export interface ObserverRow {
  readonly incarnation: string;
  /** Log time of its last report or heartbeat. */
  readonly heardMs: number;
  /** Log time since which it is alone in seeing most backends down; 0: it is not. */
  readonly suspectSinceMs: number;
  /** Suspect for longer than probes of others can lag behind: has no vote. */
  readonly isolated: boolean;
  /** Fresh when last looked at; a silent observer loses this at a tick. */
  readonly fresh: boolean;
}

export interface HealthTables {
  /** By `pool/id`. */
  readonly observations: Table<ObservationsRow>;
  /** By `pool/id`; every backend has one. */
  readonly verdicts: Table<VerdictRow>;
  /** By node id. */
  readonly observers: Table<ObserverRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends HealthTables {}
}
