/** Tests leader election and log time when a node is slow, has a wrong clock, or has been removed. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { MemoryDatabase, type MemoryFaults } from '../testing/memory-store.ts';
import { StoreCluster } from '../testing/store-cluster.ts';
import { TAKEOVER_BEATS } from './limits.ts';
import { beatKey, decodeBatch, TAIL } from './records.ts';

const DAY_MS = 86_400_000;
const BEAT_MS = 300;
const NAMES = ['n1', 'n2'];
let database: MemoryDatabase;
let cluster: StoreCluster;
let faults: Record<string, MemoryFaults>;

beforeEach(async () => {
  database = new MemoryDatabase();
  faults = { n1: {}, n2: {}, n3: {} };
  cluster = await StoreCluster.start({ open: (name) => Promise.resolve(database.client(faults[name])), names: NAMES });
});
afterEach(() => cluster.close());

const leader = (names = NAMES): Promise<string> =>
  waitFor('a leader', () => names.find((name) => cluster.member(name).log.status().role === 'leader'));

it('does not replace the leader while a follower cannot read heartbeats', async () => {
  const first = await leader();
  const other = NAMES.find((name) => name !== first) as string;
  const { replica } = cluster.member(first).log;
  await waitFor('a heartbeat of the leader', () => cluster.member(other).log.status().linked.includes(replica));
  const { term } = cluster.member(first).log.status();
  let release = (): void => undefined;
  const held = new Promise<void>((resolve) => (release = resolve));
  (faults[other] as MemoryFaults).hold = (key) => (key.startsWith('nodes/') ? held : undefined);
  const untilMs = performance.now() + (TAKEOVER_BEATS + 4) * BEAT_MS;
  await waitFor('the takeover timeout', async () => {
    await cluster.member(first).log.propose(Buffer.from('busy'));
    return performance.now() > untilMs;
  });
  release();
  // If the machine has just stalled, the lease is valid again only after the next heartbeat.
  await leader();
  expect(cluster.member(first).log.status()).toMatchObject({ role: 'leader', term });
});

it.each(['the leader', 'the follower'])(
  'waits for an unresponsive leader while %s has announced long work',
  async (who) => {
    const first = await leader();
    const other = NAMES.find((name) => name !== first) as string;
    const [leading, following] = [cluster.member(first).log, cluster.member(other).log];
    await waitFor('a heartbeat of the leader', () => following.status().linked.includes(leading.replica));
    const { term } = leading.status();
    const version = (replica: string) => database.values.get(beatKey(replica))?.version;
    const end = (who === 'the leader' ? leading : following).announceBusy();
    const blocked = Promise.withResolvers<void>();
    (faults[first] as MemoryFaults).hold = () => blocked.promise;
    for (let count = 0; count < TAKEOVER_BEATS + 4; count++) {
      const last = version(following.replica);
      await waitFor('a heartbeat of the follower', () => version(following.replica) !== last);
    }
    const seen = following.status();
    blocked.resolve();
    end();
    expect(seen).toMatchObject({ role: 'follower', term, leader: leading.replica });
  },
);

it('does not count a store outage against a peer that reconnects later', async () => {
  const first = await leader();
  const other = NAMES.find((name) => name !== first) as string;
  const [leading, following] = [cluster.member(first).log, cluster.member(other).log];
  await waitFor('a heartbeat of the peer', () => leading.status().linked.includes(following.replica));
  const [leaderIsBack, peerIsBack] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  (faults[first] as MemoryFaults).hold = () => leaderIsBack.promise;
  (faults[other] as MemoryFaults).hold = () => peerIsBack.promise;
  await waitFor('both timeouts', () => leading.status().role !== 'leader' && leading.status().linked.length === 0);
  leaderIsBack.resolve();
  await leader([first]);
  const { linked } = leading.status();
  peerIsBack.resolve();
  expect(linked).toEqual([following.replica]);
});

it('ignores the wrong clock of a node that has just joined', async () => {
  await leader();
  await cluster.member('n1').log.propose(Buffer.from('before'));
  const rightNow = Date.now;
  Date.now = () => rightNow() + DAY_MS;
  try {
    await cluster.restart('n3');
    const { log } = cluster.member('n1');
    await waitFor('a heartbeat of n3', () => log.status().linked.includes(cluster.member('n3').log.replica));
    await log.propose(Buffer.from('after'));
  } finally {
    Date.now = rightNow;
  }
  const entries = decodeBatch(database.values.get(TAIL)?.value ?? new Uint8Array(0)).entries;
  expect(entries.at(-1)?.stampMs).toBeLessThan(Date.now() + DAY_MS / 2);
});

it('elects another leader after the leader is removed from the cluster', async () => {
  const first = await leader();
  const other = NAMES.find((name) => name !== first) as string;
  const { replica } = cluster.member(first).log;
  const steps = [{ op: 'remove' as const, id: replica }];
  await cluster.member(other).log.changeMembership({ steps, context: new Uint8Array(0) });
  expect(await leader([other])).toBe(other);
  expect(cluster.member(first).log.status().role).toBe('follower');
});
