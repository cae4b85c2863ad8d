/** The log commands of health checking. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';

export interface ObservationInput {
  readonly pool: string;
  readonly backend: string;
  readonly ok: boolean;
  readonly latencyMs: number;
  readonly detail: string;
  /** By the observer's clock. */
  readonly atMs: number;
}

/** What a node's probes found. None: a heartbeat, which says that all it said before still holds (at least every 5 s). */
export interface Observe extends Envelope {
  readonly type: 'observe';
  readonly node: string;
  /** Of the replica that announced itself (the part after `#`); another one's reports are refused. */
  readonly incarnation: string;
  readonly observations: readonly ObservationInput[];
}

/** A node saw a backend fail its traffic. Committed only under the pool's cap, never for the last backend that serves. */
export interface OutlierPropose extends Envelope {
  readonly type: 'outlier.propose';
  readonly pool: string;
  readonly backend: string;
  readonly node: string;
}

export type HealthFeatureCommand = Observe | OutlierPropose;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly health: HealthFeatureCommand;
  }
}
