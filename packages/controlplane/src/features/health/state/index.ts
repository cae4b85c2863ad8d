/** Registers the tables and commands of health checking with the replicated state machine. */
import { commandSchema } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { Table, withoutReason } from '../../../state/table.ts';
import { admitBackend } from './admission.ts';
import { type HealthFeatureCommand, MachinesSchema, ObserveSchema, OutlierSchema } from './commands.ts';
import { applyObserveMachines } from './machines.ts';
import { applyObserve, applyOutlier, forgetBackend, forgetPreviousCheck } from './observations.ts';
import type { HealthTables, MachineRow, VerdictRow } from './tables.ts';
import { reviewHealth } from './tick.ts';
import { reviewBackend } from './verdict-review.ts';
import { dropReplaced, rebuildHealth, reviewVoters } from './voting.ts';

export { isReturningMaster } from './admission.ts';
export {
  backendFacts,
  refusesChecks,
  replicatedFacts,
  routedVerdict,
  servedVerdict,
  shedsSessions,
} from './backend-facts.ts';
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
    verdicts: new Table<VerdictRow>('verdicts', (row) => ({ ...withoutReason(row), outage: row.outage !== undefined })),
    observers: new Table('observers'),
    machines: new Table<MachineRow>('machines', withoutReason),
  }),
  secrecy: { observations: 'public', verdicts: 'public', observers: 'public', machines: 'public' },
  commands: {
    observe: { schema: commandSchema(ObserveSchema.properties), apply: applyObserve },
    'outlier.propose': { schema: commandSchema(OutlierSchema.properties), apply: applyOutlier },
    'observe.machines': { level: 6, schema: commandSchema(MachinesSchema.properties), apply: applyObserveMachines },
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
