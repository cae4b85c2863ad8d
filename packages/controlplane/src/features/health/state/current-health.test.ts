/** Tests that the health API shows current reasons instead of those stored when a verdict changed. */
import { expect, it } from 'vitest';
import { sampleDocument, TestLog } from '../../../state-machine/testing/log.ts';
import { readHealthNow } from './current-health.ts';

function cluster(): TestLog {
  const log = new TestLog();
  log.run({ type: 'config.replace', document: sampleDocument(2) });
  log.join('n1', 'n2', 'n3');
  return log;
}

const reasons = ({ state }: TestLog) => readHealthNow(state).map(({ reason }) => reason);

function observe(log: TestLog, node: string, ok: boolean, detail: string): void {
  const observation = { pool: 'api', backend: 'b1', ok, latencyMs: 1, detail, atMs: 1 };
  const replica = log.state.members.get(node)!.replica;
  const incarnation = replica.slice(replica.indexOf('#') + 1);
  log.run({ type: 'observe', node, incarnation, observations: [observation] });
}

it('updates the reason from new observations while the verdict stays the same', () => {
  const log = cluster();
  for (const node of ['n1', 'n2']) observe(log, node, false, 'connection refused');
  expect(reasons(log)[0]).toBe('2 of 3 observers see it down; n1: connection refused');
  for (const node of ['n1', 'n2', 'n3']) observe(log, node, false, 'status 404');
  expect(reasons(log)[0]).toBe('3 of 3 observers see it down; n1: status 404');
  expect(log.state.verdicts.get('api/b1')?.reason).toBe('2 of 3 observers see it down; n1: connection refused');
});

it('keeps the stored reason for a new backend and when no node can vote', () => {
  const log = cluster();
  for (const node of ['n1', 'n2']) observe(log, node, false, 'connection refused');
  const before = reasons(log);
  expect(before[1]).toBe('new');
  log.run({ type: 'member.liveness', items: ['n1', 'n2', 'n3'].map((id) => ({ id, alive: false })) });
  expect(reasons(log)).toEqual(before);
});

it('shows which backends are draining', () => {
  const log = cluster();
  log.run({ type: 'backend.set', pool: 'api', id: 'b2', state: 'draining' });
  expect(readHealthNow(log.state).map(({ state }) => state)).toEqual(['enabled', 'draining']);
  expect(readHealthNow(log.state).map(({ weight }) => weight)).toEqual([100, 100]);
});
