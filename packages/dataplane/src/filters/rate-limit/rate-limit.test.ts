/** Tests the `rate-limit` filter on a single node. The sharing between nodes is tested in the control plane. */
import { allocateQuotas, type FilterInput, LIMIT_REPORT_INTERVAL_MS, type ListenerInput } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import {
  configuredSnapshot,
  filterEvents,
  PROTOCOLS,
  send,
  type SendOptions,
  startApp,
  startConfiguredProxy,
} from '../../testing/configured-proxy.ts';
import { startProxyThreads } from '../../testing/proxy-threads.ts';

type Options = Partial<Extract<FilterInput, { readonly type: 'rate-limit' }>>;

const limit = (options: Options = {}): FilterInput => ({ type: 'rate-limit', requests: 1, perMs: 60_000, ...options });
const route = (pathPrefix: string, ...filters: FilterInput[]) => ({
  match: { pathPrefix },
  respond: { status: 200 },
  filters,
});
const listenerOf = (routes: NonNullable<ListenerInput['routes']>) => ({ trustedProxies: ['127.0.0.1/32'], routes });
const from = (ip: string): SendOptions => ({ headers: { 'x-forwarded-for': ip } });

/** Starts a proxy whose clock moves only when the test sets it. */
async function start(...routes: NonNullable<ListenerInput['routes']>) {
  const clock = { nowMs: 1 };
  const proxy = await startConfiguredProxy(listenerOf(routes), { context: { nowMs: () => clock.nowMs } });
  async function statuses(...requests: (string | SendOptions)[]): Promise<number[]> {
    const result = [];
    for (const item of requests)
      result.push((await (typeof item === 'string' ? send(proxy.port, item) : send(proxy.port, '/', item))).status);
    return result;
  }
  return { proxy, clock, statuses };
}

it.each(PROTOCOLS)('rejects requests over the limit with 429 and the RateLimit headers over %s', async (protocol) => {
  const app = await startApp();
  const routes = [{ match: {}, pool: 'app', filters: [limit({ requests: 2, name: 'api' })] }];
  const proxy = await startConfiguredProxy({ routes }, { pools: { app: app.port }, context: { nowMs: () => 1 } });
  const next = () => send(proxy.port, '/', { protocol });
  expect((await next()).headers).toMatchObject({ ratelimit: '"api";r=1;t=30', 'ratelimit-policy': '"api";q=2;w=60' });
  expect(await next()).toMatchObject({ status: 200, headers: { ratelimit: '"api";r=0;t=60' } });
  expect(await next()).toMatchObject({
    status: 429,
    headers: { 'retry-after': '30', ratelimit: '"api";r=0;t=30', 'x-flotilla-error': 'rate-limited' },
  });
  expect(app.seen).toHaveLength(2);
  expect(filterEvents(proxy, 'rate-limit')).toEqual({ applied: 3, exceeded: 1, responded: 1 });
});

it('admits a client that waits for Retry-After, however often it was rejected', async () => {
  const { proxy, clock, statuses } = await start(route('/', limit({ requests: 7, burst: 1 })));
  expect(await statuses('/', '/', '/', '/')).toEqual([200, 429, 429, 429]);
  clock.nowMs += 1_000 * Number((await send(proxy.port, '/')).headers['retry-after']);
  expect(await statuses('/', '/')).toEqual([200, 429]);
});

it('reports whole seconds, and never 0, for a period below a second', async () => {
  const { proxy } = await start(route('/', limit({ perMs: 100, headers: 'rejected' })));
  expect((await send(proxy.port, '/')).headers).not.toHaveProperty('ratelimit');
  expect((await send(proxy.port, '/')).headers).toMatchObject({
    'retry-after': '1',
    ratelimit: '"default";r=0;t=1',
    'ratelimit-policy': '"default";q=10;w=1',
  });
});

it('limits each IPv4 address and each IPv6 /64, however the address is written', async () => {
  const { statuses } = await start(route('/', limit()));
  expect(await statuses(...['10.0.0.1', '10.0.0.2', '::ffff:10.0.0.1'].map(from))).toEqual([200, 200, 429]);
  expect(await statuses(...['fd00::1', 'FD00:0:0:0:9::', 'fd00:0:0:1::1'].map(from))).toEqual([200, 429, 200]);
});

it('groups clients by the configured prefixes', async () => {
  const { statuses } = await start(route('/', limit({ ipv4PrefixBits: 23, ipv6PrefixBits: 48 })));
  expect(await statuses(...['10.0.0.1', '10.0.1.9', '10.0.2.1'].map(from))).toEqual([200, 429, 200]);
  expect(await statuses(...['fd00::1', 'fd00:0:0:1::1', 'fd00:0:1::1'].map(from))).toEqual([200, 429, 200]);
});

it('limits each value of a header, and by address if the header is missing, empty or repeated', async () => {
  const { statuses } = await start(route('/', limit({ key: 'header:X-Api-Key' })));
  const key = (value: string | string[]): SendOptions => ({ headers: { 'x-api-key': value } });
  expect(await statuses(key('a'), key('b'), key('a'), key('127.0.0.1'))).toEqual([200, 200, 429, 200]);
  expect(await statuses('/', key(''), key(['a', 'other']), from('10.0.0.1'))).toEqual([200, 429, 429, 200]);
});

it('limits by address if a backend could read the header from another spelling', async () => {
  const { statuses } = await start(route('/', limit({ key: 'header:X-Api-Key' })));
  const key = (value: string): SendOptions => ({ headers: { 'x-api-key': value, x_api_key: 'real' } });
  expect(await statuses(key('a'), key('b'), { headers: { x_api_key: 'c' } })).toEqual([200, 429, 429]);
});

it('limits by credentials that an authentication filter has consumed', async () => {
  const hash = '$5$salt$0f9LjqmzljHtZCIgGD9ei0VROL69ny5hCKZKrg1RPs9';
  const routes = [route('/', { type: 'basic-auth', users: 'users' }, limit({ key: 'header:Authorization' }))];
  const { port } = await startConfiguredProxy({ routes }, { secrets: { users: `a:${hash}\nb:${hash}` } });
  const statusOf = async (user: string) =>
    (await send(port, '/', { headers: { authorization: `Basic ${btoa(`${user}:p`)}` } })).status;
  expect([await statusOf('a'), await statusOf('b'), await statusOf('a')]).toEqual([200, 200, 429]);
});

it('exempts requests without the header if a condition requires it', async () => {
  const when = { headerRegex: { 'x-api-key': '' } };
  const { statuses } = await start(route('/', limit({ key: 'header:x-api-key', when })));
  const keyed = { headers: { 'x-api-key': 'a' } };
  expect(await statuses('/', '/', keyed, keyed)).toEqual([200, 200, 200, 429]);
});

it('gives all clients one budget with the key `route`', async () => {
  const { statuses } = await start(route('/', limit({ key: 'route' })));
  expect(await statuses(from('10.0.0.1'), from('10.0.0.2'))).toEqual([200, 429]);
});

it('keeps equal limits of different routes apart, unless they have the same name', async () => {
  const named = limit({ name: 'shared' });
  const { statuses } = await start(route('/a', limit()), route('/b', limit()), route('/c', named), route('/d', named));
  expect(await statuses('/a', '/b', '/c', '/d')).toEqual([200, 200, 200, 429]);
});

it('applies several limits to one route, and lists all of them', async () => {
  const filters = [limit({ name: 'second', perMs: 1_000 }), limit({ name: 'minute', requests: 2 })];
  const { proxy, clock, statuses } = await start(route('/', ...filters));
  expect((await send(proxy.port, '/')).headers['ratelimit-policy']).toBe('"minute";q=2;w=60, "second";q=1;w=1');
  for (const expected of [429, 200, 429]) {
    expect(await statuses('/')).toEqual([expected]);
    clock.nowMs += 1_000;
  }
});

it('only counts requests over the limit in the mode `count`', async () => {
  const { proxy, statuses } = await start(route('/', limit({ mode: 'count' })));
  expect(await statuses('/', '/')).toEqual([200, 200]);
  expect((await send(proxy.port, '/')).headers).not.toHaveProperty('ratelimit');
  expect(filterEvents(proxy, 'rate-limit')).toEqual({ applied: 3, exceeded: 2 });
});

it('reports what each limit admitted, and the keys that exceeded it, without whole header values', async () => {
  const filters = [limit({ key: 'route', requests: 4, mode: 'count' }), limit({ key: 'header:x-api-key' })];
  const { proxy, statuses } = await start(route('/', ...filters));
  const keyed = { headers: { 'x-api-key': 'sk_live_0123456789abcdef' } };
  await statuses(keyed, keyed, keyed, from('fd00::1'), from('fd00::2'));
  // The requests may fall into two reports.
  const exceeded = () => proxy.limitUsage.flatMap(({ keys }) => keys.flatMap(([key, count]) => Array(count).fill(key)));
  await waitFor('the reports', () => {
    proxy.aheadMs += LIMIT_REPORT_INTERVAL_MS;
    return exceeded().length === 4;
  });
  const header = { type: 'header', value: 'sk_liv', sha256: expect.stringMatching(/^[0-9a-f]{12}$/) };
  expect(exceeded().sort((a, b) => a.type.localeCompare(b.type))).toEqual([
    { type: 'client', value: 'fd00::/64', sha256: null },
    header,
    header,
    { type: 'route', value: '', sha256: null },
  ]);
  const byLimit = [...Map.groupBy(proxy.limitUsage, ({ id }) => id).values()];
  expect(byLimit.map((reports) => reports.reduce((sum, { admitted }) => sum + admitted, 0))).toEqual([4, 2]);
});

it('keeps budgets through unrelated changes, and applies a changed limit at once', async () => {
  const { proxy, statuses } = await start(route('/', limit()));
  expect(await statuses('/')).toEqual([200]);
  proxy.replace(configuredSnapshot(listenerOf([route('/new', limit()), route('/', limit({ headers: 'rejected' }))])));
  expect(await statuses('/')).toEqual([429]);
  proxy.replace(configuredSnapshot(listenerOf([route('/', limit({ requests: 2 }))])));
  expect(await statuses('/', '/', '/')).toEqual([200, 200, 429]);
});

it('shares a budget between proxy threads whose memory came from a control thread that has ended', async () => {
  const threads = startProxyThreads({ count: 2 });
  onTestFinished(() => threads.close());
  const [port = 0] = await freePorts(1);
  const memory = allocateQuotas(64);
  for (const thread of threads.threads) thread.send({ type: 'quotas', memory });
  await threads.apply(configuredSnapshot({ port, routes: [route('/', limit({ requests: 5, perMs: 86_400_000 }))] }));
  for (const thread of threads.threads) thread.disconnectControl();
  const responses = await Promise.all(Array.from({ length: 30 }, () => send(port, '/')));
  expect(responses.filter(({ status }) => status === 200)).toHaveLength(5);
});

it.each([{ requests: 0 }, { perMs: 0 }, { key: 'header:' }, { ipv4PrefixBits: 33 }, { name: 'a"b' }])(
  'rejects the configuration %j',
  (options) => {
    expect(() => configuredSnapshot(listenerOf([route('/', limit(options))]))).toThrow(Object.keys(options)[0]);
  },
);

it('gives credentials one budget, however their scheme is spelled', async () => {
  const { statuses } = await start(route('/', limit({ key: 'header:Authorization' })));
  const values = ['Bearer a', 'bearer a', 'BEARER  a', 'Bearer A'];
  expect(await statuses(...values.map((authorization) => ({ headers: { authorization } })))).toEqual([
    200, 429, 429, 200,
  ]);
});
