/** The log commands of health checking. Their schemas and handlers are listed in `index.ts`. */
import type { FailureKind } from '@flotilla/shared';
import type { Envelope } from '../../../state/commands.ts';
import type { Reach } from './tables.ts';

export interface ObservationInput {
  readonly pool: string;
  readonly backend: string;
  readonly ok: boolean;
  readonly latencyMs: number;
  readonly detail: string;
  /** Time of the probe, by the observer's clock. */
  readonly atMs: number;
  /** The `checkId` of the check that gave the result. */
  readonly check?: number;
  /** Why the check fails. A full server that counts as up has `busy`. */
  readonly failure?: FailureKind;
  /**
   * With a failure: all checks since the last pass have merely timed out. With a pass: a recent check has timed out
   * while the backend was serving the node's requests.
   */
  readonly isLate?: true;
  /** Set on a failure if the latest probe has passed, but fewer than `healthyAfter` have. Since feature level 10. */
  readonly isRecovering?: true;
}

/**
 * The results of a node's probes. An empty list is a heartbeat, which confirms the node's earlier observations and is
 * sent every 4 s, or less often in a large cluster.
 */
export interface Observe extends Envelope {
  readonly type: 'observe';
  readonly node: string;
  /** The part of the node's replica id after `#`. The command is rejected unless it matches the announced replica. */
  readonly incarnation: string;
  readonly observations: readonly ObservationInput[];
  /** The log time in the node's state when it proposed the command. */
  readonly proposedMs?: number;
  readonly reach?: Reach;
}

/**
 * Proposes to eject a backend that failed requests on a node. Rejected if the pool's ejection limit is reached or the
 * backend is its last available one.
 */
export interface OutlierPropose extends Envelope {
  readonly type: 'outlier.propose';
  readonly pool: string;
  readonly backend: string;
  readonly node: string;
}

export interface MachineObservationInput {
  readonly machine: string;
  readonly ok: boolean;
  readonly detail: string;
}

/** The results of a node's probes of machines. They count while the node has a vote on backends. */
export interface ObserveMachines extends Envelope {
  readonly type: 'observe.machines';
  readonly node: string;
  readonly observations: readonly MachineObservationInput[];
}

export type HealthFeatureCommand = Observe | OutlierPropose | ObserveMachines;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly health: HealthFeatureCommand;
  }
}
