/** Tests which backends are reported as avoided or limited. */
import { allocateConditions, CONDITION, CONDITION_LENGTH, ConditionTable, ownerOf } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { sampleDocument, TestLog } from '../../state-machine/testing/log.ts';
import { affectedFamilies, findAffected, isInUse } from './affected.ts';

const NOW_MS = 1_000_000;
const AVOIDED = { avoided: 1, lastBadMs: NOW_MS - 300 };
const BACKENDS: Record<string, Partial<Record<keyof typeof CONDITION, number>>> = {
  calm: {},
  failing: AVOIDED,
  recovering: { ...AVOIDED, avoided: 2, passedCount: 1 },
  expired: { ...AVOIDED, lastBadMs: 1 },
  replaced: { ...AVOIDED, owner: 1 },
  busy: { limit: 4, overloadedUntilMs: NOW_MS + 1 },
  relieved: { limit: 4, overloadedUntilMs: NOW_MS - 1 },
};

function affected() {
  const table = new ConditionTable(allocateConditions(Object.keys(BACKENDS).length));
  const backends = Object.entries(BACKENDS).map(([id, values], slot) => {
    const backend = { pool: 'api', id, host: 'h', port: 80, slot };
    for (const [name, value] of Object.entries({ owner: ownerOf('api', backend), ...values }))
      table.values[slot * CONDITION_LENGTH + CONDITION[name as keyof typeof CONDITION]] = value;
    return backend;
  });
  return findAffected(table, backends, NOW_MS);
}

it('lists the avoided and limited backends, with the age of a latest attempt that was bad', () => {
  expect(affected()).toEqual([
    { pool: 'api', backend: 'failing', avoided: 'errors', badAgoMs: 300, limit: null },
    { pool: 'api', backend: 'recovering', avoided: 'slow', badAgoMs: null, limit: null },
    { pool: 'api', backend: 'busy', avoided: null, badAgoMs: null, limit: 4 },
  ]);
});

it('exports series only for the avoided and limited backends', () => {
  expect(affectedFamilies(affected()).flatMap(({ lines }) => lines)).toEqual([
    'flotilla_backend_avoided{pool="api",backend="failing",reason="errors"} 1',
    'flotilla_backend_avoided{pool="api",backend="recovering",reason="slow"} 1',
    'flotilla_backend_overload_limit{pool="api",backend="busy"} 4',
  ]);
});

it.each([
  [true, ['b1'], false],
  [true, ['b1', 'b2'], true],
  [false, ['b1', 'b2'], false],
  [false, ['b2'], true],
])('with failOpen %s and %j down, reports the condition of b1: %s', (failOpen, down, isReported) => {
  const log = new TestLog();
  log.run({ type: 'config.replace', document: sampleDocument(2, { failOpen }) });
  log.join('n1');
  for (const id of ['b1', 'b2']) log.observe('n1', !down.includes(id), `api/${id}`);
  expect(isInUse(log.state, { pool: 'api', backend: 'b1' })).toBe(isReported);
});
