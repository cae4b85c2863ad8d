/** Tests the event list: ordering, aggregation, restoring from a snapshot, and quorum events. */
import { expect, it } from 'vitest';
import { EVENTS_SUMMED_COUNT } from '../limits.ts';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { sampleDocument, TestLog } from '../state-machine/testing/log.ts';
import { EventList } from './events.ts';

/** Creates a log that feeds an event list, as on a real node. */
function createFixture(): { readonly log: TestLog; readonly lines: () => string[] } {
  const log = new TestLog();
  const events = new EventList();
  log.machine.onApplied(({ changes }) => events.follow(changes, log.state));
  log.run({ type: 'config.replace', document: sampleDocument(10), author: 'admin@ada' });
  log.join('n1', 'n2', 'n3');
  const lines = (): string[] =>
    events.read(log.state).map(({ kind, target, summary, author }) => `${kind} ${target} ${summary} ${author}`.trim());
  return { log, lines };
}

it('lists node and backend events together with changes made by users', () => {
  const { log, lines } = createFixture();
  for (const node of ['n1', 'n2', 'n3']) log.observe(node, true, 'api/b1');
  expect(lines().filter((line) => line.startsWith('backend'))).toEqual([]);
  for (const node of ['n1', 'n2']) log.observe(node, false, 'api/b1');
  log.run({ type: 'member.liveness', items: [{ id: 'n3', alive: false }] });
  log.run({ type: 'backend.set', pool: 'api', id: 'b2', weight: 7, author: 'admin@ada' });
  const [first, second, third] = lines();
  expect(first).toMatch(/^config .*b2.* → 7 admin@ada$/);
  expect(second).toBe('node n3 does not respond');
  expect(third).toMatch(/^backend api\/b1 down: /);
});

it.each(['in place', 'at a new address', 'after it was removed'])('lists the recovery of a backend %s once', (how) => {
  const { log, lines } = createFixture();
  const replace = (document: unknown) => log.run({ type: 'config.replace', document });
  for (const node of ['n1', 'n2']) log.observe(node, false, 'api/b10');
  if (how === 'at a new address')
    replace(JSON.parse(JSON.stringify(sampleDocument(10)).replaceAll(/(?<="address":")\d+/g, '11')));
  if (how === 'after it was removed') for (const count of [9, 10]) replace(sampleDocument(count));
  expect(log.state.verdicts.get('api/b10')?.verdict).toBe(how === 'in place' ? 'down' : 'unknown');
  for (const node of ['n1', 'n2', 'n3']) log.observe(node, true, 'api/b10');
  expect(lines().flatMap((line) => /^backend api\/b10 (\w+)/.exec(line)?.[1] ?? [])).toEqual(['up', 'down']);
});

it('lists the recovery of a backend that only a snapshot contains', () => {
  const { log } = createFixture();
  const events = new EventList();
  for (const ok of [false, true]) {
    for (const node of ['n1', 'n2']) log.observe(node, ok, 'api/b1');
    events.restored(log.state);
  }
  expect(events.read(log.state)[0]?.summary).toMatch(/^up: /);
});

it('combines many backends that go down at once into one event', () => {
  const { log, lines } = createFixture();
  const all = Array.from({ length: 10 }, (_, at) => `api/b${at + 1}`);
  for (const node of ['n1', 'n2', 'n3']) log.observe(node, true, ...all);
  for (const node of ['n1', 'n2']) log.observe(node, false, ...all);
  const down = lines().filter((line) => line.startsWith('backend'));
  expect(down).toHaveLength(1);
  expect(down[0]).toMatch(new RegExp(`^backend api 10 backends down: (b\\d+(, )?){${EVENTS_SUMMED_COUNT}} …$`));
});

it('restores the events of down backends from a snapshot without duplicates', async () => {
  const { log } = createFixture();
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

it('records a loss of quorum but ignores a brief election', () => {
  const { log } = createFixture();
  const events = new EventList();
  const checkQuorum = (hasQuorum: boolean, nowMs: number): void =>
    events.checkQuorum(hasQuorum, { nodeId: 'n1', state: log.state, nowMs });
  const lines = (): string[] =>
    events
      .read(log.state)
      .filter(({ kind }) => kind === 'quorum')
      .map(({ summary }) => summary);
  checkQuorum(false, 0);
  checkQuorum(false, 1_000);
  checkQuorum(true, 1_500);
  expect(lines()).toEqual([]);
  checkQuorum(false, 10_000);
  checkQuorum(false, 13_000);
  checkQuorum(false, 14_000);
  expect(lines()).toEqual(['has no quorum: changes are refused, traffic continues']);
  checkQuorum(true, 52_000);
  expect(lines().toSorted()).toContain('has a quorum again, after 42 s');
});
