/** The replicated tables of health checking, and their rows. */
import type { FailureKind, Verdict } from '@flotilla/shared';
import type { Table } from '../../../state/table.ts';
import type { ObservationInput, Reach } from './commands.ts';

/** One node's latest probe result for a backend. */
export interface Observation extends Omit<ObservationInput, 'pool' | 'backend' | 'check'> {
  readonly node: string;
  /** Log time at which `ok` last changed. */
  readonly sinceMs: number;
  /** Present for a Unix socket, for which the results of the nodes may differ without any node being isolated. */
  readonly isLocal?: true;
}

/** All observations of one backend, sorted by node. */
export type ObservationsRow = readonly Observation[];

export interface VerdictRow {
  /** The effective verdict, which combines probes, hold-down and ejection. */
  readonly verdict: Verdict;
  /** The last decision of the observers, before hold-down and ejection are applied. */
  readonly probe: 'up' | 'down' | 'unknown';
  /** Why the observers have found the backend down. It lasts through a hold-down. */
  readonly failure?: FailureKind;
  /** Log time of the last change of `verdict`. */
  readonly sinceMs: number;
  readonly reason: string;
  /** Log time at which the backend last came up. */
  readonly upSinceMs: number;
  /**
   * Number of times the backend went down, each within the flap window of the last. Reset after it is up for a whole
   * window.
   */
  readonly flapCount: number;
  readonly lastDownMs: number;
  /** Log time until which the backend stays down regardless of observations, or 0 if it is not held down. */
  readonly holdUntilMs: number;
  /** Log time until which the backend is ejected, or 0 if it is not ejected. */
  readonly ejectedUntilMs: number;
  readonly ejectionCount: number;
  readonly lastEjectedMs: number;
  readonly ejectedBy: string;
  /** Present while the backend is down because its machine is. It gives the reason. */
  readonly outage?: string;
  /** Present from when the backend joins the traffic until it is first up. Routing uses it in place of `unknown`. */
  readonly joining?: 'starting' | 'resuming';
  /** The log index at which the backend last returned from a drain or maintenance. It is part of the check's ID. */
  readonly returnIndex?: number;
  /** Present if the backend had not passed the check of its `role` when it returned. */
  readonly lacksRole?: true;
}

export interface MachineRow {
  /** `unknown` until a majority has seen the machine up. */
  readonly verdict: 'up' | 'down' | 'unknown';
  /** Empty unless the machine is down. */
  readonly reason: string;
  /** Sorted by node. */
  readonly observations: readonly Pick<Observation, 'node' | 'ok' | 'detail'>[];
}

export interface ObserverRow {
  readonly incarnation: string;
  /** Log time of the observer's last report or heartbeat. */
  readonly heardMs: number;
  /** Log time since which only this observer sees most backends down, or 0 if that is not the case. */
  readonly suspectSinceMs: number;
  /** True if the observer has been suspect for longer than other nodes' probes can lag behind. It then has no vote. */
  readonly isolated: boolean;
  /** False once a tick finds that the observer's heartbeat has timed out. */
  readonly fresh: boolean;
  /** Multiplies the interval and the timeout of the next heartbeat. Present only in a large cluster. */
  readonly heartbeatScale?: number;
  /** Present only in a large cluster, whose observations do not show what each node reaches. */
  readonly reach?: Reach;
}

export interface HealthTables {
  /** By `pool/id`. */
  readonly observations: Table<ObservationsRow>;
  /** By `pool/id`. Every backend has a verdict. */
  readonly verdicts: Table<VerdictRow>;
  /** By node id. */
  readonly observers: Table<ObserverRow>;
  /** The machines of provided endpoints, by the value of their tag. */
  readonly machines: Table<MachineRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends HealthTables {}
}

declare module '../../../state/result.ts' {
  interface Notices {
    /** A node whose observations were dropped. It must report all of them again. */
    readonly forgotten: string;
    /** A backend, as `pool/id`, that has returned to service and must be checked again. */
    readonly returned: string;
  }
}
