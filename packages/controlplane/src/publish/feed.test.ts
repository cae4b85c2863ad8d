/** Tests when the feed publishes snapshots and deltas, and that it always publishes the latest state. */
import type { RoutingSnapshot } from '@flotilla/shared';
import { freshSeed, waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, it } from 'vitest';
import { valueId } from '../features/credentials/state/sealed-values.ts';
import { SeededRandom } from '../features/steering/testing/lease-world.ts';
import { CertificateOpener } from '../secrets/certificate-opener.ts';
import { Keyring } from '../secrets/keyring.ts';
import { SecretOpener } from '../secrets/secret-opener.ts';
import { compileRouting } from '../state-machine/index.ts';
import { sampleDocument, TestLog } from '../state-machine/testing/log.ts';
import { TestProxyThread } from '../testing/proxy-thread.ts';
import { Feed } from './feed.ts';
import { Publisher } from './publisher.ts';

const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

function createFixture() {
  const log = new TestLog();
  const publisher: Publisher = new Publisher(() => feed.current());
  const keyring = new Keyring({ keys: [], clusterSecret: '', clusterName: 'test' });
  const opener = new CertificateOpener(keyring, () => undefined);
  const secrets = new SecretOpener(keyring, () => undefined);
  const feed: Feed = new Feed({ state: () => log.state, publisher, opener, secrets, onSnapshot: () => undefined });
  log.machine.onApplied(({ changes, restored }) => (restored ? feed.replaced() : feed.changed(changes)));
  const thread = (id: number): TestProxyThread => {
    const proxy = new TestProxyThread(id);
    publisher.addPort(id, proxy.controlPort);
    closers.push(() => proxy.close());
    return proxy;
  };
  closers.push(() => publisher.close());
  const setWeight = (weight: number) => log.run({ type: 'backend.set', pool: 'api', id: 'b1', weight });
  return { log, publisher, feed, thread, setWeight };
}

const kinds = (thread: TestProxyThread): string[] => thread.messages.map(({ type }) => type);

it('publishes nothing during log replay, then the latest snapshot, then deltas', async () => {
  const { log, publisher, feed, thread, setWeight } = createFixture();
  const proxy = thread(1);
  log.run({ type: 'config.replace', document: sampleDocument(2) });
  await publisher.collect(5_000);
  setWeight(7);
  await publisher.collect(5_000);
  expect(kinds(proxy)).toEqual(['collect', 'collect']);
  feed.open();
  setWeight(8);
  expect(await publisher.whenActive(log.state.meta.revision, 5_000)).toBe(true);
  expect(kinds(proxy).slice(2)).toEqual(['snapshot', 'delta']);
  expect(proxy.snapshot?.pools[0]?.backends[0]?.weight).toBe(7);
  expect(proxy.deltas).toMatchObject([{ pool: 'api', id: 'b1', weight: 8 }]);
});

it('publishes a weight change immediately if a client is waiting, and otherwise after a delay', async () => {
  const { log, publisher, feed, thread, setWeight } = createFixture();
  log.run({ type: 'config.replace', document: sampleDocument(2) });
  feed.open();
  const proxy = thread(1);
  setWeight(7);
  await publisher.collect(5_000);
  expect(await publisher.whenActive(log.state.meta.revision, 5_000)).toBe(true);
  const waiting = publisher.whenActive(log.state.meta.revision + 1, 5_000);
  setWeight(8);
  await publisher.collect(5_000);
  expect(kinds(proxy)).toEqual(['snapshot', 'collect', 'delta', 'delta', 'collect']);
  expect(await waiting).toBe(true);
});

it('publishes log time that has jumped ahead, although nothing else changed', async () => {
  const { log, feed, thread } = createFixture();
  log.run({ type: 'config.replace', document: sampleDocument(2) });
  feed.open();
  const proxy = thread(1);
  log.leap(3_600_000);
  await waitFor('a delta', () => kinds(proxy).includes('delta'));
  expect(proxy.messages.at(-1)).toMatchObject({ logTimeMs: log.nowMs, backends: [] });
});

it('sends the current snapshot to a proxy thread that connects late', async () => {
  const { log, publisher, feed, thread, setWeight } = createFixture();
  log.run({ type: 'config.replace', document: sampleDocument(2) });
  feed.open();
  setWeight(7);
  const late = thread(2);
  expect(await publisher.whenActive(log.state.meta.revision, 5_000)).toBe(true);
  expect(late.snapshot?.pools[0]?.backends[0]?.weight).toBe(7);
});

it('publishes a full snapshot after the state has been restored', async () => {
  const { log, publisher, feed, thread } = createFixture();
  feed.open();
  const proxy = thread(1);
  const other = new TestLog();
  for (const backends of [1, 2, 3]) other.run({ type: 'config.replace', document: sampleDocument(backends) });
  const { sizeBytes, digest, chunks } = other.machine.capture();
  const conf = { voters: [], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  await log.machine.restore({ index: 3, term: 1, conf, digest, sizeBytes }, chunks);
  expect(await publisher.whenActive(3, 5_000)).toBe(true);
  await waitFor('its three backends', () => proxy.snapshot?.pools[0]?.backends.length === 3);
});

it('recovers from a secret with an unknown key when the secret is encrypted again', async () => {
  const { log, feed, thread } = createFixture();
  const proxy = thread(1);
  log.join('n1');
  const text = new Keyring({ keys: [], clusterSecret: 'retired', clusterName: 'test' }).seal('db', 'text', 'secret');
  log.run({ type: 'resource.put', kind: 'secret', name: 'db', value: { value: text } });
  feed.open();
  expect(feed.errors).toHaveLength(1);
  const from = valueId({ kind: 'secret', name: 'db', text, isServed: true });
  log.run({ type: 'credentials.reseal', items: [{ from, to: 'text' }] });
  await waitFor('the secret', () => proxy.snapshot?.secrets?.['db'] === 'text', { timeoutMs: 10_000 });
  expect(feed.errors).toEqual([]);
});

it('publishes provided routes and secrets although the revision stays the same', async () => {
  const { log, publisher, feed, thread } = createFixture();
  const proxy = thread(1);
  log.join('n1');
  const { revision } = log.run({ type: 'config.replace', document: sampleDocument(1) });
  feed.open();
  const common = { name: 'shop', object: 'Ingress shop', fingerprint: '' };
  const route = { listener: 'web', order: '', route: { match: { host: 'shop.test' }, pool: 'api' } };
  const put = [
    { ...common, kind: 'route', value: route },
    { ...common, kind: 'secret', value: { value: 'text' } },
  ] as const;
  log.run({ type: 'provider.update', provider: 'test', put, remove: [] });
  await waitFor('the route', () => proxy.snapshot?.listeners[0]?.routes.length === 2);
  expect(await publisher.whenActive(revision, 45_000)).toBe(true);
  expect([proxy.snapshot?.secrets, publisher.activeRevision]).toEqual([{ shop: 'text' }, revision]);
});

it('publishes a pool again if another route or pool changes its identity headers', async () => {
  const { log, publisher, feed, thread } = createFixture();
  const random = new SeededRandom(freshSeed(1));
  const names = ['a', 'b', 'c', 'd'];
  const poolNamed = (name: string) => ({
    name,
    backends: [{ id: 'b1', address: `10.0.0.${random.integer(1, 4)}:80` }],
  });
  const login = () => ({
    type: 'forward-auth',
    pool: 'a',
    path: '/',
    copyHeaders: [random.pick(['X-User', 'X-Role'])],
  });
  const listenerOn = (port: number) => ({
    name: `web${port}`,
    port,
    protocol: 'http',
    routes: [{ pool: random.pick(names), ...(random.integer(0, 2) > 0 && { filters: [login()] }) }],
  });
  const [listeners, pools] = [[8080, 8081].map(listenerOn), names.map(poolNamed)];
  const headersOf = (snapshot: RoutingSnapshot | null) =>
    Object.fromEntries(snapshot?.pools.map(({ name, identityHeaders }) => [name, identityHeaders]) ?? []);
  log.join('n1');
  feed.open();
  const proxy = thread(1);
  for (let step = 0; step < 60; step++) {
    const at = random.pick([0, 1]);
    if (random.pick([true, false])) listeners[at] = listenerOn(8080 + at);
    else pools[at] = poolNamed(names[at]!);
    expect(log.run({ type: 'config.replace', document: { listeners, pools } })).toMatchObject({ ok: true });
    await publisher.whenActive(log.state.meta.revision, 5_000);
    expect(headersOf(proxy.snapshot), `step ${step}`).toEqual(headersOf(compileRouting(log.state)));
  }
});
