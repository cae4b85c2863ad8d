/**
 * Runs one table of cases against everything that chooses a backend, each starting from the same replicated state.
 * The proxy gets real traffic, with each scope of connection limit. For DNS, sites and the kernel engine, the test reads what they would publish.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  compileRouting,
  dnsEndpoints,
  kernelServices,
  ClientPaths,
  nameReport,
  TestLog,
} from '@flotilla/controlplane/testing';
import { InProcessProxy, OtherNodes, send, startProxyThreads } from '@flotilla/dataplane/testing';
import {
  awaitsCheck,
  type BackendFacts,
  type DnsRecordConfig,
  reportedVerdict,
  selectEndpoints,
} from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { bucketsOf } from '@flotilla/steering/testing';

type Backend = Partial<BackendFacts> & { readonly priority?: number; readonly refuses?: boolean };

/** The backends are called a to d. A result lists those that get new work, and `!` means that some work fails. */
type Case = readonly [title: string, backends: readonly Backend[], result: string, details?: Details];

interface Details {
  readonly pool?: object;
  /** The pool as it becomes while work waits for backend a, which is full. */
  readonly whileQueued?: { readonly name: string; readonly backends: readonly (Backend | null)[] };
  /** DNS always fails open, with all priorities, because resolvers would cache an empty answer. */
  readonly dns?: string;
  /** The number of backends that count for a site's `minHealthy`, if that differs from the number in the result. */
  readonly healthy?: number;
  /** Only the HTTP requests of clients depend on `retry.on`. */
  readonly http?: string;
  /** A refused datagram is lost, whatever the retry policy. */
  readonly udp?: string;
  /** A deleted pool finishes its subrequests, because a filter names no route that could lead to another one. */
  readonly subrequests?: string;
}

const UP: Backend = {};
const BACKUP: Backend = { priority: 1 };
const DOWN: Backend = { verdict: 'down' };
const EJECTED: Backend = { verdict: 'ejected' };
const STARTING: Backend = { verdict: 'starting' };
const RESUMING: Backend = { verdict: 'resuming' };
const DRAINING: Backend = { state: 'draining' };
const MAINTENANCE: Backend = { state: 'maintenance' };
const REFUSING: Backend = { refuses: true };
const FAIL_OPEN = { pool: { failOpen: true } };
const retrying = (retry: object = {}): Details => ({ pool: { retry }, udp: '!b' });

const CASES: readonly Case[] = [
  ['uses all healthy backends', [UP, UP], 'ab'],
  ['skips a draining backend', [DRAINING, UP], 'b'],
  ['skips a backend in maintenance', [MAINTENANCE, UP], 'b'],
  ['skips a backend with weight 0', [{ weight: 0 }, UP], 'b'],
  ['skips a backend that is down', [DOWN, UP], 'b'],
  ['skips an ejected backend', [EJECTED, UP], 'b'],
  ['uses a backend without a verdict', [{ verdict: 'unknown' }, UP], 'ab'],
  ['skips backends that await a check', [STARTING, RESUMING, UP], 'c', { healthy: 3 }],
  ['uses backends that await a check if no other is healthy', [STARTING, RESUMING, DOWN], 'ab', FAIL_OPEN],
  ['keeps a backup in reserve', [UP, BACKUP], 'a', { healthy: 2 }],
  ['uses the backup if the others are down or draining', [DOWN, DRAINING, BACKUP], 'c'],
  ['prefers the backup to failing open', [DOWN, BACKUP], 'b', FAIL_OPEN],
  ['finds no healthy backend if all are down', [DOWN, { ...DOWN, ...BACKUP }], '!', { dns: 'ab' }],
  ['fails open to the enabled backends', [DOWN, EJECTED, DRAINING], 'ab', { ...FAIL_OPEN, healthy: 0 }],
  ['fails open by priority', [DOWN, { ...DOWN, ...BACKUP }], 'a', { ...FAIL_OPEN, dns: 'ab', healthy: 0 }],
  ['never fails open to backends that are out of service', [DRAINING, MAINTENANCE, { weight: 0 }], '!', FAIL_OPEN],
  ['leaves a refusing backend for the backup', [REFUSING, BACKUP], 'b', retrying()],
  ['uses an ejected backend as the last resort', [REFUSING, EJECTED], 'b', retrying()],
  ['uses a starting backend as the last resort', [REFUSING, STARTING], 'b', retrying()],
  ['never retries on a backend that is down or draining', [REFUSING, DOWN, DRAINING], '!'],
  ['applies retry.on only to HTTP requests', [REFUSING, BACKUP], 'b', { ...retrying({ on: [503] }), http: '!b' }],
  ['applies an empty retry.on only to HTTP requests', [REFUSING, BACKUP], 'b', { ...retrying({ on: [] }), http: '!b' }],
  [
    'still fails open if a starting backend refuses',
    [{ ...STARTING, ...REFUSING }, DOWN],
    'b',
    { ...FAIL_OPEN, udp: '!b' },
  ],
  ['does not retry if retry.attempts is 0', [REFUSING, BACKUP], '!b', retrying({ attempts: 0 })],
  ['stops after retry.attempts', [REFUSING, REFUSING, REFUSING, BACKUP], '!d', { pool: { retry: { attempts: 1 } } }],
  ['uses all of retry.attempts, and then a backup', [REFUSING, REFUSING, REFUSING, BACKUP], 'd', { udp: '!d' }],
  ['moves queued work off a removed backend', [UP, DOWN], 'b', { whileQueued: { name: 'app', backends: [null, UP] } }],
  [
    'moves queued work off a backend in maintenance',
    [UP, DOWN],
    'b',
    { whileQueued: { name: 'app', backends: [MAINTENANCE, UP] } },
  ],
  [
    'serves queued work whose pool is replaced',
    [UP, DOWN],
    'b',
    { whileQueued: { name: 'next', backends: [null, UP] }, subrequests: 'a' },
  ],
];

/** Datagrams never wait, and only the proxy notices a refusal. */
const UNQUEUED = CASES.filter(({ 3: details }) => details?.whileQueued === undefined);
const WITHOUT_TRAFFIC = UNQUEUED.filter(([, backends]) => !backends.some(({ refuses }) => refuses === true));
const IDS = 'abcd';
const REQUESTS_COUNT = 4;

const summary = (ids: readonly string[]): string => [...new Set(ids)].toSorted().join('') || '!';

interface Setup {
  readonly name?: string;
  readonly pool?: object | undefined;
  readonly listener?: object;
  /** Without ports, the backends get addresses that the kernel engine accepts. Nothing is sent to those. */
  readonly ports?: readonly number[];
}

function stateOf(backends: readonly (Backend | null)[], { name = 'app', pool, listener, ports }: Setup) {
  const configs = backends.flatMap((backend, at) => {
    if (backend === null) return [];
    const { verdict: _verdict, refuses: _refuses, ...config } = backend;
    return { id: IDS[at], address: ports ? `127.0.0.1:${ports[at]}` : `10.0.0.${at + 1}:80`, ...config };
  });
  const document = {
    listeners: [{ name: 'web', port: 80, protocol: 'tcp', routes: [{ pool: name }], ...listener }],
    pools: [{ name, health: { protocol: 'tcp' }, backends: configs, ...pool }],
    steering: { addresses: ports ? [] : [{ name: 'web', address: '10.0.0.100/24' }] },
  };
  const log = new TestLog();
  log.join('n1');
  const result = log.run({ type: 'config.replace', document });
  expect(result.ok, JSON.stringify(result)).toBe(true);
  // The tests of the health feature cover how a backend comes by its verdict.
  const verdicts = log.state.verdicts as unknown as Map<string, object>;
  for (const [key, row] of Array.from(verdicts.entries())) {
    const verdict = backends[IDS.indexOf(key.slice(-1))]?.verdict ?? 'up';
    verdicts.set(key, {
      ...row,
      verdict: reportedVerdict(verdict),
      joining: awaitsCheck(verdict) ? verdict : undefined,
    });
  }
  return log.state;
}

/** Each backend responds with its ID. The status is 403, so that `forward-auth` passes the response to the client. */
async function startBackends(backends: readonly Backend[]): Promise<number[]> {
  const ports = await freePorts(backends.length);
  for (const [at, port] of ports.entries()) {
    if (backends[at]?.refuses === true) continue;
    const http = createServer((_, response) => void response.writeHead(403).end(IDS[at]));
    const udp = createSocket('udp4');
    udp.on('message', (_, peer) => udp.send(IDS[at]!, peer.port, peer.address));
    await once(http.listen(port, '127.0.0.1'), 'listening');
    await once(udp.bind(port, '127.0.0.1'), 'listening');
    onTestFinished(() => {
      http.close().closeAllConnections();
      udp.close();
    });
  }
  return ports;
}

const request = (port: number): Promise<string> =>
  send(port, '/').then(
    ({ status, text }) => (status === 403 ? text : '!'),
    () => '!',
  );

/** `here` lists the slots of the backends whose permit the node has. Other nodes have the rest. */
const LIMITS: readonly { title: string; upstream?: object; here?: readonly number[] }[] = [
  { title: 'no limit' },
  { title: 'a limit for each node', upstream: { maxConnections: 1 } },
  ...[0, 1, 2].map((slot) => ({
    title: `only the permit of ${IDS[slot]}`,
    upstream: { maxConnections: 1, maxConnectionsScope: 'cluster' },
    here: [slot],
  })),
];

describe.each([
  ['HTTP', () => ({ protocol: 'http' })],
  ['TCP', () => ({ protocol: 'tcp' })],
  [
    'subrequests',
    (pool: string) => ({ protocol: 'http', filters: [{ type: 'forward-auth', pool, path: '/', timeoutMs: 60_000 }] }),
  ],
])('%s', (kind, listenerOf) => {
  const cases = LIMITS.flatMap((limit) => CASES.map((each) => [each[0], limit.title, each, limit] as const));
  test.for(cases)('%s, with %s', async ([, , [, backends, result, details = {}], limit]) => {
    const { pool, whileQueued, subrequests, http } = details;
    const ports = await startBackends(backends);
    const upstream = { maxConnections: whileQueued ? 1 : 0, queueTimeoutMs: 60_000, ...limit.upstream };
    const snapshotOf = (name: string, members: readonly (Backend | null)[]) =>
      compileRouting(stateOf(members, { name, pool: { upstream, ...pool }, listener: listenerOf(name), ports }));
    const proxy = await new InProcessProxy(snapshotOf('app', backends)).listen();
    onTestFinished(() => proxy.close());
    const others = limit.here && new OtherNodes(proxy, { here: limit.here });
    onTestFinished(() => others?.close());
    const results: string[] = [];
    if (whileQueued) {
      const { runtime } = proxy.backend('app', 'a');
      runtime.begin();
      const queued = request(proxy.port);
      await waitFor('the work to be queued', () => runtime.waiting.queue !== null || runtime.upstream !== null);
      proxy.replace(snapshotOf(whileQueued.name, whileQueued.backends));
      runtime.end();
      results.push(await queued);
    } else while (results.length < REQUESTS_COUNT) results.push(await request(proxy.port));
    expect(summary(results)).toBe({ HTTP: http, subrequests }[kind] ?? result);
  });
});

test.for(UNQUEUED)('UDP %s', async ([, backends, result, { pool, udp = result } = {}]) => {
  const ports = await startBackends(backends);
  const [port] = await freePorts(1);
  const proxy = startProxyThreads();
  onTestFinished(() => proxy.close());
  const listener = { protocol: 'udp', port, udp: { responses: 1 } };
  await proxy.apply(compileRouting(stateOf(backends, { pool, listener, ports })));
  const replies: string[] = [];
  const client = createSocket('udp4', (reply) => replies.push(String(reply)));
  onTestFinished(() => void client.close());
  const errorsCount = async () => (await proxy.threads[0]!.stats()).errors.reduce((sum, row) => sum + row[2], 0);
  for (let sent = 1; sent <= REQUESTS_COUNT; sent++) {
    client.send('query', port, '127.0.0.1');
    await waitFor('a reply or an error', async () => (await errorsCount()) + replies.length === sent);
  }
  expect(summary(replies.length < REQUESTS_COUNT ? ['!', ...replies] : replies)).toBe(udp);
});

test.for(WITHOUT_TRAFFIC)('DNS %s', ([, backends, result, { pool, dns = result } = {}]) => {
  const record = { pool: 'app' } as DnsRecordConfig;
  const endpoints = dnsEndpoints(stateOf(backends, { pool }), record, { nodes: [], backends: [] });
  expect(summary(selectEndpoints(endpoints, false).map(({ id }) => id))).toBe(dns);
});

test.for(WITHOUT_TRAFFIC)(
  'a site counts the healthy backends of a pool that %s',
  ([, backends, result, { pool, healthy } = {}]) => {
    const state = stateOf(backends, { pool });
    const sources = { state, paths: new ClientPaths(), others: [], localVerdict: () => undefined };
    const met = [1, 2, 3].filter((minHealthy) => {
      const name = { name: 'www', pool: 'app', minHealthy, checkPort: null, policy: 'weighted' } as const;
      return nameReport(sources, { ...name, targets: [], failbackMs: 0, ttlSeconds: 1 }, ['127.0.0.1']).shortage === '';
    });
    expect(met).toHaveLength(healthy ?? result.replace('!', '').length);
  },
);

test.for(WITHOUT_TRAFFIC)('the kernel engine %s', ([, backends, result, { pool } = {}]) => {
  const service = kernelServices(stateOf(backends, { pool, listener: { engine: 'auto' } }))[0]!;
  const slots = new Set(bucketsOf(service.backends, null).fresh);
  expect(summary([...slots].map((used) => service.backends.find(({ slot }) => slot === used)?.id ?? '!'))).toBe(result);
});
