/** Tests for how long, and with which severity, an undone change is reported. */
import { expect, it } from 'vitest';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { guardFindings } from './findings.ts';
import type { GuardRow } from './state/tables.ts';

const ENDED_MS = 1_000;
const DAY_MS = 86_400_000;

it.each<[string, Partial<GuardRow>, { changedMs?: number; logTimeMs?: number }, (string | undefined)[]]>([
  ['an undo as a warning', {}, {}, [undefined]],
  ['no undo that an operator has requested', { cause: 'aborted' }, {}, []],
  ['no undo that precedes the latest change', {}, { changedMs: ENDED_MS + 1 }, []],
  ['no harmless undo of yesterday', {}, { logTimeMs: DAY_MS }, []],
  [
    'an undo of yesterday that has given access back',
    { reopened: ['listeners.web.deny'] },
    { logTimeMs: DAY_MS },
    [undefined],
  ],
  ['a failed undo as critical', { status: 'undo-failed' }, { logTimeMs: DAY_MS }, ['critical']],
])('reports %s', (_, changes, { changedMs = ENDED_MS, logTimeMs = ENDED_MS }, severities) => {
  const row = {
    status: 'undone',
    cause: 'errors',
    endedAt: ENDED_MS,
    evidence: ['503'],
    confirmUntilMs: null,
    ...changes,
  };
  const state = {
    guards: new Map([['7', row]]),
    history: new Map([['8', { timeMs: changedMs }]]),
    meta: { revision: 8, logTimeMs },
  };
  expect(guardFindings(state as unknown as ReadonlyState).map(({ severity }) => severity)).toEqual(severities);
});
