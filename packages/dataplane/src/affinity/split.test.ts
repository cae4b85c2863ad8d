/** Tests that sessions keep their pool in a split, on a real proxy thread, and how a shift moves hashed sessions. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import type { AffinitySpec, PoolSpec } from '@flotilla/shared';
import { TEST_SEED } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { explain } from '../explain/explain.ts';
import { configuredSnapshot, send, startApp } from '../testing/configured-proxy.ts';
import { seededRandom } from '../testing/random.ts';
import { RawPeer } from '../testing/raw-tcp.ts';
import { affinitySpec, backendSpec, poolSpec, routingSnapshot } from '../testing/snapshots.ts';
import { startStreamBackend, StreamFixture } from '../testing/stream-fixture.ts';
import { encodeCookie } from './cookie.ts';

type Route = { pool: string; split: { pool: string; weight: number }[] };

const POOLS = ['old', 'new'];
const BY_HEADER = affinitySpec({ type: 'header', name: 'X-User' });
const shifted = (weight: number): Route => ({ pool: 'old', split: [{ pool: 'new', weight }] });

let proxy: StreamFixture;
beforeAll(() => void (proxy = new StreamFixture()));
beforeEach(() => proxy.reset());
afterAll(() => proxy.close());

const applyHttp = (weight: number) => proxy.apply({ protocol: 'http', routes: [shifted(weight)] });
const visit = (cookie = '') => send(proxy.port, '/', { headers: cookie === '' ? {} : { cookie } });
const reached = async (cookie: string) =>
  new Set(await Promise.all(Array.from({ length: 12 }, async () => (await visit(cookie)).text)));

async function addApps(affinity: AffinitySpec | null): Promise<void> {
  for (const name of POOLS) {
    const { port } = await startApp(({ headers }, response) => {
      if (affinity?.type === 'cookie-learn' && headers.cookie === undefined)
        response.setHeader('set-cookie', `LB=${name}`);
      if (affinity?.type === 'header-learn' && headers['lb'] === undefined) response.setHeader('lb', `of-${name}`);
      response.end(name);
    });
    proxy.addPool(name, port, { affinity });
  }
}

async function logIn(weight: number): Promise<string> {
  await applyHttp(weight);
  return (await visit()).headers['set-cookie']![0]!.split(';')[0]!;
}

function editPool(name: string, edit: (pool: PoolSpec) => Partial<PoolSpec>): void {
  proxy.pools = proxy.pools.map((pool) => (pool.name === name ? { ...pool, ...edit(pool) } : pool));
}

/** Returns a function that explains the request of a user. Each pool has two backends. */
function explainer(route: Route, affinity = BY_HEADER) {
  const names = [route.pool, ...route.split.map(({ pool }) => pool)];
  const backends = ['b1', 'b2'].map((id, slot) => backendSpec(id, { slot }));
  const snapshot = {
    ...configuredSnapshot({ routes: [route] }, { pools: Object.fromEntries(names.map((name) => [name, 1])) }),
    pools: names.map((name) => poolSpec(name, { affinity, backends })),
  };
  const request = { listener: 'web', method: 'GET', host: 'a', path: '/' };
  return (value: string) =>
    explain(snapshot, {
      ...request,
      clientIp: value,
      headers: [{ name: affinity.type === 'cookie' ? 'cookie' : 'x-user', value }],
    })!.pools;
}

test.each(['cookie', 'cookie-learn'] as const)(
  'keeps a %s session in its pool while that has a share',
  async (type) => {
    await addApps(affinitySpec({ type }));
    const [oldCookie, newCookie] = [await logIn(0), await logIn(100)];
    await applyHttp(99);
    expect(await reached(oldCookie)).toEqual(new Set(['old']));
    await applyHttp(1);
    expect(await reached(newCookie)).toEqual(new Set(['new']));
    expect(await reached(`LB=stale; ${newCookie}`)).toEqual(new Set(['new']));
    await applyHttp(50);
    const fresh = new Set<string>();
    for (let count = 0; count < 64 && fresh.size < 2; count++) fresh.add((await visit()).text);
    expect(fresh).toEqual(new Set(POOLS));
    await applyHttp(0);
    expect(await reached(newCookie)).toEqual(new Set(['old']));
  },
);

/** Gives the pools the names of the default cookie, and returns a visitor who keeps cookies as a browser does. */
async function addDefaultApps() {
  await addApps(null);
  for (const name of POOLS) editPool(name, () => ({ affinity: affinitySpec({ ownName: `LB_${name}` }) }));
  const jar = new Map<string, string>();
  return async (path = '/') => {
    const { text, headers } = await send(proxy.port, path, { headers: { cookie: [...jar.values()].join('; ') } });
    for (const line of headers['set-cookie'] ?? []) jar.set(line.split('=')[0]!, line.split(';')[0]!);
    return { text, jar };
  };
}

test('keeps a client with the default cookies of two pools of a split in the pool that it has used last', async () => {
  const browse = await addDefaultApps();
  const pools = [];
  for (const weight of [0, 100, 1, 0, 99]) {
    await applyHttp(weight);
    pools.push((await browse()).text);
  }
  expect(pools).toEqual(['old', 'new', 'new', 'old', 'old']);
});

test('keeps the default cookies of two pools on one host apart, even if their first responses overlap', async () => {
  const browse = await addDefaultApps();
  for (const name of POOLS)
    editPool(name, ({ backends: [first] }) => ({ backends: [first!, { ...first!, id: 'b2', slot: first!.slot + 9 }] }));
  await proxy.apply({ protocol: 'http', routes: POOLS.map((pool) => ({ match: { path: `/${pool}` }, pool })) });
  const [{ jar }] = await Promise.all([browse('/old'), browse('/new')]);
  const homes = () => POOLS.map((pool) => jar.get(`LB_${pool}`)!.split('.')[0]);
  const before = homes();
  for (const pool of [...POOLS, ...POOLS]) {
    await browse(`/${pool}`);
    expect(homes()).toEqual(before);
  }
});

test('keeps a header-learn session in its pool while that has a share', async () => {
  await addApps(affinitySpec({ type: 'header-learn' }));
  await applyHttp(100);
  const headers = { lb: (await visit()).headers['lb'] as string };
  await applyHttp(1);
  for (let count = 0; count < 12; count++) expect((await send(proxy.port, '/', { headers })).text).toBe('new');
});

test('does not pin an unknown application cookie, which another pool of the split may have set', async () => {
  await addApps(affinitySpec({ type: 'cookie-learn' }));
  await applyHttp(1);
  expect(await reached('LB=unknown')).toEqual(new Set(['old']));
  await applyHttp(99);
  expect(await reached('LB=unknown')).toEqual(new Set(['new']));
});

test('moves a session out of a pool without backends, unless affinity is strict', async () => {
  await addApps(affinitySpec());
  const cookie = await logIn(100);
  editPool('new', ({ backends }) => ({ backends: [{ ...backends[0]!, state: 'draining' }] }));
  await applyHttp(99);
  expect(await reached(cookie)).toEqual(new Set(['new']));
  editPool('new', ({ backends }) => ({ backends: [{ ...backends[0]!, verdict: 'down' }] }));
  await applyHttp(99);
  expect(await reached(cookie)).toEqual(new Set(['old']));
  editPool('new', () => ({ affinity: affinitySpec({ strict: true }) }));
  await applyHttp(1);
  expect((await visit(cookie)).status).toBe(503);
});

test('finds a valid cookie behind forged, foreign, expired and orphaned ones of the same name', async () => {
  await addApps(affinitySpec());
  const valid = await logIn(0);
  const { settings, logTimeMs } = routingSnapshot();
  const signed = (pool: string, backendId: string, leftMs: number) =>
    `LB=${encodeCookie({ key: settings.affinityKey, pool }, { backendId, expiresMs: logTimeMs + leftMs })}`;
  const others = ['LB=x', signed('new', 'b1', 3e6), signed('old', 'b1', -1e4), signed('old', 'removed', 3e6)];
  expect((await visit(others.join('; '))).headers['set-cookie']).toHaveLength(1);
  expect((await visit([...others, valid].join('; '))).headers['set-cookie']).toBeUndefined();
  expect(explainer(shifted(99), affinitySpec())(`LB=x; ${valid}`)).toMatchObject([
    { pool: 'old', pin: 'b1', splitRatio: 1 },
  ]);
  expect(explainer(shifted(99), affinitySpec())('LB=x')).toMatchObject([{ splitRatio: 0.01 }, { splitRatio: 0.99 }]);
});

test('sends a header to the explained pool once an update of only the pools adds affinity', async () => {
  await addApps(null);
  await applyHttp(50);
  await visit();
  const pools = proxy.pools.map((pool) => ({ ...pool, affinity: BY_HEADER }));
  const { index } = proxy.thread.of('active').at(-1)!;
  const removed = { listeners: [], pools: [], certificates: [] };
  proxy.thread.send({ type: 'snapshot', snapshot: routingSnapshot({ index, pools }), removed });
  // Messages are handled in order.
  await proxy.thread.stats();
  const explained = explainer(shifted(50));
  for (let user = 0; user < 16; user++) {
    const { text } = await send(proxy.port, '/', { headers: { 'x-user': `u${user}` } });
    expect(explained(`u${user}`)).toMatchObject([{ pool: text }]);
  }
});

test.each(['tcp', 'udp'] as const)('sends each %s client address to the explained pool', async (protocol) => {
  const affinity = affinitySpec({ type: 'source-ip' });
  const udpSocket = async (address: string) => {
    const socket = createSocket('udp4');
    onTestFinished(() => void socket.close());
    await once(socket.bind(0, address), 'listening');
    return socket;
  };
  for (const name of POOLS) {
    const udp = protocol === 'udp' ? await udpSocket('127.0.0.1') : null;
    udp?.on('message', (_, { port, address }) => udp.send(name, port, address));
    proxy.addPool(name, udp?.address().port ?? (await startStreamBackend(name)).port, { affinity });
  }
  await proxy.apply({ protocol, routes: [shifted(50)] });
  const greeting = async (localAddress: string): Promise<string> => {
    if (protocol === 'tcp') {
      const peer = new RawPeer(connect({ host: '127.0.0.1', port: proxy.port, localAddress }));
      onTestFinished(() => void peer.socket.destroy());
      return peer.until('a greeting', (text) => text !== '');
    }
    const socket = await udpSocket(localAddress);
    socket.send('ping', proxy.port, '127.0.0.1');
    return String((await once(socket, 'message'))[0]);
  };
  const clients = Array.from({ length: 16 }, (_, at) => `127.0.0.${at + 1}`);
  const explained = explainer(shifted(50), affinity);
  const expected = clients.map((client) => explained(client)[0]!.pool);
  expect(new Set(expected)).toEqual(new Set(POOLS));
  expect(await Promise.all(clients.map(greeting))).toEqual(expected);
});

test('moves hashed sessions only from the own pool to the shifted one during a shift', () => {
  const random = seededRandom(TEST_SEED);
  const upTo = (max: number) => 1 + Math.floor(random() * max);
  for (let round = 0; round < 12; round++) {
    const others = Array.from({ length: round % 3 }, (_, at) => ({ pool: `other${at}`, weight: upTo(40) }));
    const left = others.reduce((rest, { weight }) => rest - weight, 100);
    const weights = [0, upTo(left), upTo(left), upTo(left), left].toSorted((a, b) => a - b);
    const users = Array.from({ length: 100 }, () => `u${random()}`);
    const steps = [
      { pool: 'old', split: others },
      ...weights.map((weight) => ({ pool: 'old', split: [...others, { pool: 'new', weight }] })),
      { pool: 'new', split: others },
    ].map((route) => explainer(route));
    for (const user of users) {
      const pools = steps.map((step) => step(user).find(({ splitRatio }) => splitRatio === 1)?.pool);
      expect(pools.join(' '), `seed ${TEST_SEED}`).toMatch(/^((old )+(new )+new|(other\d)( \4)+)$/);
    }
  }
});

test('divides hashed sessions by weight, independently of their backends', () => {
  const explained = explainer(shifted(20));
  const choices = Array.from({ length: 2_000 }, (_, user) => explained(`u${user}`)[0]!);
  const groups = Map.groupBy(choices, ({ pool, choice }) => `${pool} ${choice}`);
  for (const [group, ratio] of Object.entries({ 'old b1': 0.4, 'old b2': 0.4, 'new b1': 0.1, 'new b2': 0.1 }))
    expect(Math.abs(groups.get(group)!.length / choices.length - ratio)).toBeLessThan(0.03);
});
