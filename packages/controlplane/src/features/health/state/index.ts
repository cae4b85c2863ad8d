/** Registers the tables and commands of health checking with the replicated state machine. */
import { FAILURE_KINDS, LEVEL_OF } from '@flotilla/shared';
import { closed, id, oneOf, since } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, countField, nodeIdField, textField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { OBSERVATIONS_MAX_COUNT } from '../../../state/limits.ts';
import { Table } from '../../../state/table.ts';
import { admitBackend } from './admission.ts';
import type { HealthFeatureCommand } from './commands.ts';
import { applyObserveMachines } from './machines.ts';
import { applyObserve, applyOutlier, forgetBackend, forgetPreviousCheck } from './observations.ts';
import type { HealthTables } from './tables.ts';
import { reviewHealth } from './tick.ts';
import { reviewBackend } from './verdict-review.ts';
import { dropReplaced, rebuildHealth, reviewVoters } from './voting.ts';

export { isReturningMaster } from './admission.ts';
export { backendFacts, routedVerdict, shedsSessions } from './backend-facts.ts';
export { machineAddress, machineOf, reviewOutages } from './machines.ts';
export { dropObservations, forgetObserver, recordHeartbeat } from './observations.ts';
export { observersOf } from './observer-sets.ts';
export { isIsolated } from './reads.ts';
export type { VerdictRow } from './tables.ts';
export { lostPoolCount } from './unreachable-pools.ts';
export { reviewBackend } from './verdict-review.ts';
export { reviewAll, reviewVoters } from './voting.ts';

export const healthState: StateFeature<HealthFeatureCommand, HealthTables> = {
  tables: () => ({
    observations: new Table('observations'),
    verdicts: new Table('verdicts'),
    observers: new Table('observers'),
    machines: new Table('machines'),
  }),
  secrecy: { observations: 'public', verdicts: 'public', observers: 'public', machines: 'public' },
  commands: {
    observe: {
      schema: commandSchema({
        node: nodeIdField,
        incarnation: textField,
        proposedMs: since(LEVEL_OF.strictObservations, Type.Optional(countField)),
        reach: since(
          LEVEL_OF.observerSets,
          Type.Optional(closed({ isSuspect: Type.Boolean(), lostPoolCount: countField })),
        ),
        observations: Type.Array(
          closed({
            pool: id('Pool.'),
            backend: id('Backend.'),
            ok: Type.Boolean(),
            latencyMs: Type.Number({ minimum: 0, maximum: 1e9 }),
            detail: textField,
            atMs: countField,
            check: since(LEVEL_OF.strictObservations, Type.Optional(countField)),
            failure: since(LEVEL_OF.failureKinds, Type.Optional(oneOf(FAILURE_KINDS))),
            isLate: since(LEVEL_OF.adaptivePools, Type.Optional(Type.Literal(true))),
            isRecovering: since(LEVEL_OF.recoveryLag, Type.Optional(Type.Literal(true))),
          }),
          { maxItems: OBSERVATIONS_MAX_COUNT },
        ),
      }),
      apply: applyObserve,
    },
    'outlier.propose': {
      schema: commandSchema({ pool: id('Pool.'), backend: id('Backend.'), node: nodeIdField }),
      apply: applyOutlier,
    },
    'observe.machines': {
      level: 6,
      schema: commandSchema({
        node: nodeIdField,
        observations: Type.Array(closed({ machine: textField, ok: Type.Boolean(), detail: textField }), {
          maxItems: OBSERVATIONS_MAX_COUNT,
        }),
      }),
      apply: applyObserveMachines,
    },
  },
  onLevelRaised: reviewVoters,
  onTick: reviewHealth,
  rebuildDerived: rebuildHealth,
  onBackendChanged: admitBackend,
  beforePoolChanges: forgetPreviousCheck,
  reviewBackend(context, key) {
    dropReplaced(context.state, key);
    reviewBackend(context, key);
  },
  onBackendRemoved(state, key) {
    forgetBackend(state, key);
    state.derived.timed.delete(key);
    state.verdicts.delete(key);
  },
};
