/** Tests pending pins against the real state machine: outages, conflicts and a full table, at both feature levels. */
import { type PendingPinsView, PIN_MOVED, PIN_REPLACES, PinReader } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { pinsPut } from '../../state-machine/testing/arbitrary.ts';
import { sampleDocument, TEST_PINS_MAX_COUNT, TestLog } from '../../state-machine/testing/log.ts';
import { fullTableWarnings, usageFamily } from './metrics.ts';
import { PendingPins } from './pending-pins.ts';
import { readSession } from './state/index.ts';
import { MERGE_GRACE_MS } from './state/pinning.ts';

const TTL_MS = 60_000;
const CLIENTS = Array.from({ length: TEST_PINS_MAX_COUNT }, (_, client) => client);

function createLog(level?: number): TestLog {
  const log = new TestLog(level);
  const affinity = { type: 'cookie-learn', name: 'SID', ttlMs: TTL_MS };
  const pools = ['api', 'busy'].flatMap((name) => sampleDocument(2, { name, affinity })['pools']);
  log.run({ type: 'config.replace', document: { pools } });
  log.join('n1');
  log.run({ type: 'tick' });
  return log;
}

function put(log: TestLog, backend: string, clients: readonly number[], flags = 0) {
  const slot = log.state.backends.get(backend)!.slot | flags;
  return pinsPut(clients.map((client) => [backend.split('/')[0]!, client, slot]));
}

const homeOf = (log: TestLog, client: number) => readSession(log.state, 'api', `client-${client}`)?.backend;

function startNode(log: TestLog) {
  const node = { hasQuorum: false, skipped: 0, view: null as PendingPinsView | null };
  const pins = new PendingPins({
    state: () => log.state,
    hasQuorum: () => node.hasQuorum,
    nowMs: () => log.nowMs,
    propose: async (items) => log.run({ type: 'pins.put', items }),
    publish: (view) => (node.view = view),
    onSkipped: (count) => (node.skipped += count),
  });
  onTestFinished(() => pins.close());
  const reader = () => new PinReader(node.view!.memory!);
  const pass = (): void => {
    for (let round = 0; round < 4; round++) pins.round();
  };
  const offer = (backend: string, client: number, flags = 0) => pins.offer(put(log, backend, [client], flags).items, 0);
  const merge = () => {
    node.hasQuorum = true;
    return waitFor('the merge', () => {
      pass();
      return reader().count === 0;
    });
  };
  return Object.assign(node, { reader, pass, offer, merge });
}

it('shares pins without a quorum, and merges only the active ones', async () => {
  const log = createLog();
  const node = startNode(log);
  node.offer('api/b1', 1);
  for (const client of [1, 2]) node.offer('api/b2', client, PIN_REPLACES);
  node.offer('api/b1', 1);
  expect(node.reader().get('api', 'client-1', -1)?.backend).toBe(log.state.backends.get('api/b2')!.slot);
  for (let turn = 0; turn < 4; turn++) {
    node.offer('api/b2', 1);
    log.pass(TTL_MS / 2);
    node.pass();
  }
  await node.merge();
  expect([homeOf(log, 1), homeOf(log, 2)]).toEqual(['b2', undefined]);
});

it('prefers a learned pin to an earlier guess of another node', async () => {
  const log = createLog();
  const [guessing, learning] = [startNode(log), startNode(log)];
  guessing.hasQuorum = true;
  guessing.offer('api/b1', 1);
  guessing.offer('api/b1', 2, PIN_REPLACES);
  await waitFor('the later pin', () => homeOf(log, 2) === 'b1');
  learning.offer('api/b2', 1, PIN_REPLACES);
  await learning.merge();
  await guessing.merge();
  expect(homeOf(log, 1)).toBe('b2');
});

it('ignores a pin with the replace flag at level 6, as released versions do', () => {
  const log = createLog(6);
  expect(log.run(put(log, 'api/b1', [1], PIN_REPLACES))).toMatchObject({ changed: false });
});

it.each([6, 7])('pauses expiry around an outage, and sweeping only from level 7 (level %i)', (level) => {
  const log = createLog(level);
  const node = startNode(log);
  log.run(put(log, 'api/b1', CLIENTS));
  log.pass(2 * TTL_MS);
  node.pass();
  node.hasQuorum = true;
  log.wait(MERGE_GRACE_MS - 1_000);
  node.pass();
  expect([node.view?.isExpiryPaused, log.state.pins.size === CLIENTS.length]).toEqual([true, level === 7]);
  log.wait(40_000);
  node.pass();
  expect([node.view?.isExpiryPaused, log.state.pins.size]).toEqual([false, 0]);
});

it.each([
  [6, 0],
  [7, TEST_PINS_MAX_COUNT / 2],
])('reports a full table at level %i, and gives another pool %i pins', async (level, share) => {
  const log = createLog(level);
  expect(fullTableWarnings(log.state)).toEqual([]);
  log.run(put(log, 'busy/b1', CLIENTS));
  expect(fullTableWarnings(log.state).join()).toMatch(/is full \(24 of 24\).*pool busy has 24/);
  expect(usageFamily(log.state).lines.join()).toMatch(/ 1\b/);
  const node = startNode(log);
  node.hasQuorum = true;
  for (const client of CLIENTS) node.offer('api/b1', client, PIN_REPLACES);
  await waitFor('the commit', () => node.reader().count === 0);
  log.run(put(log, 'busy/b1', CLIENTS));
  expect([log.state.pins.countOf('api'), node.skipped]).toEqual([share, CLIENTS.length - share]);
});

it('evicts the same pins from tables that were filled in a different order', () => {
  const digests = [CLIENTS, CLIENTS.toReversed()].map((clients) => {
    const log = createLog(7);
    log.run(put(log, 'busy/b1', clients));
    log.run(put(log, 'api/b1', CLIENTS));
    return log.machine.digest();
  });
  expect(digests[0]).toBe(digests[1]);
});

it.each([
  ['kept running', 'b1', (log: TestLog) => log.wait(10_000)],
  ['was down', 'b2', (log: TestLog) => log.pass(10_000)],
  ['has just returned', 'b2', (log: TestLog) => [log.pass(10_000), log.wait(2_000)]],
])('merges a move from b1 to b2 into a cluster that %s as %s', async (_, home, meanwhile) => {
  const log = createLog(7);
  log.wait(MERGE_GRACE_MS);
  log.run(put(log, 'api/b1', [1]));
  const node = startNode(log);
  node.offer('api/b2', 1, PIN_REPLACES | PIN_MOVED);
  meanwhile(log);
  await node.merge();
  expect(homeOf(log, 1)).toBe(home);
});
