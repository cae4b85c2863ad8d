/** The log commands of health checking, and the schemas of their fields. Their handlers are listed in `index.ts`. */
import { FAILURE_KINDS, LEVEL_OF } from '@flotilla/shared';
import { closed, type Given, id, oneOf, since } from '@flotilla/shared/schema';
import Type, { type Static } from 'typebox';
import { countField, nodeIdField, textField } from '../../../state/command-schema.ts';
import type { Envelope } from '../../../state/commands.ts';
import { OBSERVATIONS_MAX_COUNT } from '../../../state/limits.ts';

const ObservationSchema = closed({
  pool: id('Pool.'),
  backend: id('Backend.'),
  ok: Type.Boolean(),
  latencyMs: Type.Number({ minimum: 0, maximum: 1e9 }),
  detail: textField,
  /** Time of the probe, by the observer's clock. */
  atMs: countField,
  /** The `checkId` of the check that gave the result. */
  check: since(LEVEL_OF.strictObservations, Type.Optional(countField)),
  /** Why the check fails. A full server that counts as up has `busy`. */
  failure: since(LEVEL_OF.failureKinds, Type.Optional(oneOf(FAILURE_KINDS))),
  /**
   * With a failure: all checks since the last pass have merely timed out. With a pass: a recent check has timed out
   * while the backend was serving the node's requests.
   */
  isLate: since(LEVEL_OF.adaptivePools, Type.Optional(Type.Literal(true))),
  /** Set on a failure if the latest probe has passed, but fewer than `healthyAfter` have. */
  isRecovering: since(LEVEL_OF.recoveryLag, Type.Optional(Type.Literal(true))),
});
export type ObservationInput = Given<Static<typeof ObservationSchema>>;

/** A node's summary of the backends that fail its checks although their observers see them up. */
const ReachSchema = closed({
  /** True if they are at least half of all backends. */
  isSuspect: Type.Boolean(),
  /** The number of pools that have no other backend in service. */
  lostPoolCount: countField,
});
export type Reach = Given<Static<typeof ReachSchema>>;

export const ObserveSchema = closed({
  node: nodeIdField,
  /** The part of the node's replica id after `#`. The command is rejected unless it matches the announced replica. */
  incarnation: textField,
  /** The log time in the node's state when it proposed the command. */
  proposedMs: since(LEVEL_OF.strictObservations, Type.Optional(countField)),
  reach: since(LEVEL_OF.observerSets, Type.Optional(ReachSchema)),
  observations: Type.Array(ObservationSchema, { maxItems: OBSERVATIONS_MAX_COUNT }),
});

/**
 * The results of a node's probes. An empty list is a heartbeat, which confirms the node's earlier observations and is
 * sent every 4 s, or less often in a large cluster.
 */
export interface Observe extends Envelope, Given<Static<typeof ObserveSchema>> {
  readonly type: 'observe';
}

export const OutlierSchema = closed({ pool: id('Pool.'), backend: id('Backend.'), node: nodeIdField });

/**
 * Proposes to eject a backend that failed requests on a node. Rejected if the pool's ejection limit is reached or the
 * backend is its last available one.
 */
export interface OutlierPropose extends Envelope, Given<Static<typeof OutlierSchema>> {
  readonly type: 'outlier.propose';
}

export const MachinesSchema = closed({
  node: nodeIdField,
  observations: Type.Array(closed({ machine: textField, ok: Type.Boolean(), detail: textField }), {
    maxItems: OBSERVATIONS_MAX_COUNT,
  }),
});

/** The results of a node's probes of machines. They count while the node has a vote on backends. */
export interface ObserveMachines extends Envelope, Given<Static<typeof MachinesSchema>> {
  readonly type: 'observe.machines';
}

export type HealthFeatureCommand = Observe | OutlierPropose | ObserveMachines;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly health: HealthFeatureCommand;
  }
}
