/** Registers the tables and commands of guards with the replicated state machine. */
import { closed, GUARD_DOUBTS, GuardSchema, HARM_KINDS, oneOf, since } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, countField, textField } from '../../../state/command-schema.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { Table } from '../../../state/table.ts';
import { BASELINE_MAX_COUNT, EVIDENCE_MAX_COUNT, FAILURES_MAX_COUNT } from './limits.ts';
import { type GuardsFeatureCommand, ShiftSchema } from './commands.ts';
import { applyAbort, applyBaseline, applyConfirm, applyExpire, applyVerdict } from './decisions.ts';
import { endRestoredGuards, isActive, restartWatches } from './lifecycle.ts';
import { admitChange } from './overlaps.ts';
import { ownedEdits } from './owned-edits.ts';
import { applyShift } from './shift.ts';
import type { GuardRow, GuardsTables } from './tables.ts';

export { joinDetails, type Report } from './series.ts';
export { selectedRoutes } from './shift.ts';
export { matchOf } from './shift-steps.ts';
export type { GuardRow } from './tables.ts';
export { GuardSupervisor } from './supervisor.ts';

const seriesCounts = closed({ series: textField, requests: countField, errors: countField });
const forGuard = { level: 6, schema: commandSchema({ revision: countField }) };

export const guardsState: StateFeature<GuardsFeatureCommand, GuardsTables> = {
  tables: () => ({
    guards: new Table<GuardRow>('guards', (row) => ({ ...row, evidence: [] })),
    guardedChanges: new Table('guardedChanges'),
    guardBaselines: new Table('guardBaselines'),
    guardTotals: new Table('guardTotals'),
  }),
  secrecy: { guards: 'public', guardedChanges: 'public', guardBaselines: 'public', guardTotals: 'public' },
  commands: {
    'guard.baseline': {
      level: 6,
      schema: commandSchema({
        revision: countField,
        items: Type.Array(seriesCounts, { maxItems: BASELINE_MAX_COUNT }),
      }),
      apply: applyBaseline,
    },
    'guard.verdict': {
      level: 6,
      schema: commandSchema({
        revision: countField,
        stepRevision: countField,
        result: oneOf(['healthy', 'inconclusive', ...HARM_KINDS]),
        doubt: since(7, Type.Optional(oneOf(GUARD_DOUBTS))),
        failures: since(8, Type.Optional(Type.Array(seriesCounts, { maxItems: FAILURES_MAX_COUNT }))),
        evidence: Type.Array(textField, { maxItems: EVIDENCE_MAX_COUNT }),
      }),
      apply: applyVerdict,
    },
    'guard.confirm': { ...forGuard, apply: applyConfirm },
    'guard.abort': { ...forGuard, apply: applyAbort },
    'guard.expire': { ...forGuard, apply: applyExpire },
    'guard.shift': {
      level: 6,
      schema: commandSchema({ ...ShiftSchema.properties, guard: GuardSchema }),
      apply: applyShift,
    },
  },
  undoableRevisions: (state, secret) =>
    [...state.guardedChanges.keys()]
      .flatMap((guard) => ownedEdits(state, Number(guard)))
      .flatMap(({ path: [list, name], revision }) => (list === 'secrets' && name === secret ? (revision ?? []) : [])),
  beforeChange: admitChange,
  onNewCluster: endRestoredGuards,
  onTick(context, isAfterGap) {
    if (isAfterGap) restartWatches(context);
  },
  check: ({ guards, guardedChanges }) =>
    [...guards.entries()].flatMap(([key, row]) =>
      isActive(row) === guardedChanges.has(key) ? [] : `guards: ${key} is ${row.status}, which its rows contradict`,
    ),
};
