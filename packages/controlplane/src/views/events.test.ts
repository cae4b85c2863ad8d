/** Every node lists what happened in the same order, and one that starts from a snapshot knows what still holds. */
import { expect, it } from 'vitest';
import { eventsSummedCount } from '../limits.ts';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { sampleDocument, TestLog } from '../state-machine/testing/log.ts';
import { EventList } from './events.ts';

/** A log with a list beside it, as a node keeps it. */
function world(): { readonly log: TestLog; readonly told: () => string[] } {
  const log = new TestLog();
  const events = new EventList();
  log.machine.onApplied(({ changes }) => events.follow(changes.happened));
  log.run({ type: 'config.replace', document: sampleDocument(10), author: 'admin@ada' });
  log.join('n1', 'n2', 'n3');
  const told = (): string[] =>
    events.read(log.state).map(({ kind, target, summary, author }) => `${kind} ${target} ${summary} ${author}`.trim());
  return { log, told };
}

it('tells of nodes and backends beside what people did', () => {
  const { log, told } = world();
  for (const node of ['n1', 'n2', 'n3']) log.observe(node, true, 'api/b1');
  expect(told().filter((line) => line.startsWith('backend'))).toEqual([]);
  for (const node of ['n1', 'n2']) log.observe(node, false, 'api/b1');
  log.run({ type: 'member.liveness', items: [{ id: 'n3', alive: false }] });
  log.run({ type: 'backend.set', pool: 'api', id: 'b2', weight: 7, author: 'admin@ada' });
  const [first, second, third] = told();
  expect(first).toMatch(/^config .*b2.* → 7 admin@ada$/);
  expect(second).toBe('node n3 does not respond');
  expect(third).toMatch(/^backend api\/b1 down: /);
});

it('makes one event of many backends that go down at once', () => {
  const { log, told } = world();
  const all = Array.from({ length: 10 }, (_, at) => `api/b${at + 1}`);
  for (const node of ['n1', 'n2', 'n3']) log.observe(node, true, ...all);
  for (const node of ['n1', 'n2']) log.observe(node, false, ...all);
  const down = told().filter((line) => line.startsWith('backend'));
  expect(down).toHaveLength(1);
  expect(down[0]).toMatch(new RegExp(`^backend api 10 backends down: (b\\d+(, )?){${eventsSummedCount}} …$`));
});

it('knows from a snapshot what is down since when', async () => {
  const { log } = world();
  for (const node of ['n1', 'n2', 'n3']) log.observe(node, true, 'api/b1');
  for (const node of ['n1', 'n2']) log.observe(node, false, 'api/b1');
  const { sizeBytes, digest, chunks } = log.machine.capture();
  const copy = new ClusterStateMachine();
  const conf = { voters: [], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  await copy.restore({ index: log.state.meta.index, term: 1, conf, digest, sizeBytes }, chunks);
  const events = new EventList();
  events.restored(copy.state);
  events.restored(copy.state);
  const down = events.read(copy.state).filter(({ kind }) => kind === 'backend');
  expect(down).toMatchObject([{ target: 'api/b1', timeMs: copy.state.verdicts.get('api/b1')?.sinceMs }]);
});

it('says when this node had no quorum, but not for an election', () => {
  const { log } = world();
  const events = new EventList();
  const look = (hasQuorum: boolean, nowMs: number): void =>
    events.look(hasQuorum, { nodeId: 'n1', state: log.state, nowMs });
  const told = (): string[] =>
    events
      .read(log.state)
      .filter(({ kind }) => kind === 'quorum')
      .map(({ summary }) => summary);
  look(false, 0);
  look(false, 1_000);
  look(true, 1_500);
  expect(told()).toEqual([]);
  look(false, 10_000);
  look(false, 13_000);
  look(false, 14_000);
  expect(told()).toEqual(['has no quorum: changes are refused, traffic continues']);
  look(true, 52_000);
  expect(told().toSorted()).toContain('has a quorum again, after 42 s');
});
