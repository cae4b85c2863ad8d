/** Tests which node reports a lost quorum, and what it claims. */
import { expect, it } from 'vitest';
import { type Loss, type OutageStep, OutageTracker } from './outage.ts';
import { problem } from './testing/problems.ts';

const NO_QUORUM = problem('no-quorum:cluster', { summary: 'The cluster has no quorum.' });
const DOWN = { reachable: false, current: false, appliedIndex: 0 };
const survivor = (appliedIndex: number) => ({ reachable: true, current: false, appliedIndex });

function lossOf(id: string, peers: Record<string, Loss['peers'][number][1]>, logTimeMs = 1_000_000): Loss {
  return {
    problem: NO_QUORUM,
    hasJustStarted: false,
    self: { id, appliedIndex: 7, logTimeMs },
    peers: Object.entries(peers),
  };
}

let nowMs = 0;
function run(tracker: OutageTracker, seconds: number, loss: Loss | null): OutageStep[] {
  const steps = Array.from({ length: seconds }, () => tracker.step(loss, (nowMs += 1_000), nowMs));
  return steps.filter(({ change, message }) => change !== undefined || message !== undefined);
}

it.each([
  ['is alone', { n1: DOWN, n3: DOWN }, 'n2 reaches no other node: either they are down, or n2 is cut off.'],
  ['has the first name', { n1: DOWN, n3: survivor(7) }, NO_QUORUM.summary],
  ['has the newest state', { n1: survivor(6), n3: DOWN }, NO_QUORUM.summary],
  [
    'is in a minority',
    { n1: DOWN, n3: survivor(7), n4: DOWN, n5: DOWN },
    'n2 reaches only n3: either the other nodes are down, or these are cut off.',
  ],
  ['has a later name', { n1: survivor(7), n3: DOWN }, undefined],
  ['has an older state', { n1: DOWN, n3: survivor(8) }, undefined],
  ['reaches a node with a quorum', { n1: DOWN, n3: { ...survivor(7), current: true } }, undefined],
])('decides the messages of a node that %s, and always records the outage', (_name, peers, summary) => {
  const tracker = new OutageTracker();
  const [begin, ...more] = run(tracker, 60, lossOf('n2', peers));
  expect(begin?.change?.endedAt).toBeNull();
  expect(begin?.message?.problems[0]?.summary).toBe(summary);
  const [end] = run(tracker, 60, null);
  expect(end?.change?.endedAt).toBeTypeOf('string');
  expect(end?.message?.ended[0]?.summary).toBe(summary);
  expect([more, tracker.isActive]).toEqual([[], false]);
});

it.each([
  ['has started after a day', 'warning', {}],
  ['has started after a power cut', 'critical', { absentMs: 600_000 }],
  ['has started after a day, and finds a peer without a quorum', 'critical', { peer: survivor(7) }],
  ['has had a quorum, whatever its clock says', 'critical', { hasJustStarted: false }],
])('lets a node that %s report with the severity %s', (_name, severity, facts) => {
  const { hasJustStarted, absentMs, peer } = { hasJustStarted: true, absentMs: 86_400_000, peer: DOWN, ...facts };
  const loss = { ...lossOf('n1', { n2: peer, n3: DOWN }, nowMs - absentMs), hasJustStarted };
  expect(run(new OutageTracker(), 60, loss)[0]?.message?.problems[0]?.severity).toBe(severity);
});

it('ignores elections, and a short return of the quorum', () => {
  const tracker = new OutageTracker();
  const loss = lossOf('n2', { n1: DOWN });
  for (let round = 0; round < 5; round++) expect([...run(tracker, 5, loss), ...run(tracker, 1, null)]).toEqual([]);
  expect([...run(tracker, 15, loss), ...run(tracker, 10, null), ...run(tracker, 15, loss)]).toHaveLength(1);
});

it('takes over from a dead reporter with the same id, and gives the next outage another', () => {
  const [first, second] = [new OutageTracker(), new OutageTracker()];
  const id = run(first, 15, lossOf('n1', { n2: survivor(7) }))[0]?.message?.id;
  run(second, 15, lossOf('n2', { n1: survivor(7) }));
  expect(run(second, 5, lossOf('n2', { n1: DOWN }))).toEqual([]);
  expect(run(second, 10, lossOf('n2', { n1: DOWN }))).toMatchObject([{ message: { id } }]);
  run(second, 20, null);
  const next = run(second, 15, lossOf('n2', { n1: DOWN }, 1_020_000))[0]?.message?.id;
  expect(new Set([id, next, undefined]).size).toBe(3);
});
