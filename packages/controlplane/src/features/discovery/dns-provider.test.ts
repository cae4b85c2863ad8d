/** Tests when the DNS provider looks a name up, and when it reports that a lookup is overdue. */
import { NameServer } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { sampleDocument, TestLog } from '../../state-machine/testing/log.ts';
import { DnsProvider } from './dns-provider.ts';
import type { DnsResult } from './dns-store.ts';
import { LOOKUP_OVERDUE_MS } from './limits.ts';

const NEEDS_LOOPBACK_RANGE = 'only Linux can listen on 127.0.0.11 without setup';
const SOURCE = 'address pods.test 80 auto';

/** Starts a name server, and a provider whose pool has already discovered one backend. */
async function setUp(options: object = {}, host?: string) {
  const server = await NameServer.start(undefined, host);
  onTestFinished(() => server.close());
  const log = new TestLog();
  log.join('n1');
  const discover = { name: 'pods.test', port: 80, servers: [server.address], ...options };
  log.run({ type: 'config.replace', document: sampleDocument(0, { discover }) });
  const items = [{ address: '198.18.0.2:80', priority: 0, weight: 0 }];
  log.run({ type: 'discovery.put', pool: 'api', source: SOURCE, items, fault: '' });
  return { server, log, items, provider: new DnsProvider(log) };
}

it('goes on with the absence of subsets that a previous leader has stored', async () => {
  const { server, log, items, provider } = await setUp();
  log.run({ type: 'discovery.put', pool: 'api', source: SOURCE, items, fault: '', absenceMs: 60_000 });
  server.set('pods.test', { a: ['198.18.0.3'] });
  for await (const update of provider.watch(new AbortController().signal)) {
    if (update.type !== 'changed') continue;
    expect(update.resources).toMatchObject([{ absenceMs: 60_000 }]);
    break;
  }
});

it('polls a missing address at refreshMinMs despite a long TTL, and reports an overdue lookup', async () => {
  const { server, items, provider } = await setUp({ refreshMaxMs: 3_600_000 });
  server.set('pods.test', { a: ['198.18.0.1'], ttlS: 3_600 });
  const results: object[] = [];
  for await (const update of provider.watch(new AbortController().signal)) {
    if (update.type !== 'changed') continue;
    if (results.push(...update.resources) === 2) break;
    provider.poll(performance.now() + 2 * LOOKUP_OVERDUE_MS);
  }
  expect(results).toMatchObject([
    { items: [...items, { address: '198.18.0.1:80' }], error: '' },
    { items: null, error: 'pods.test has no answer: the lookup takes more than 30 s' },
  ]);
});

it.each([
  ['another address', ['198.18.0.3'], [{ address: '198.18.0.3:80' }]],
  ['no address', [], []],
])('looks a name up when a backend fails, and drops that if the name has %s', async (_name, addresses, remaining) => {
  const { server, log, items, provider } = await setUp();
  server.set('pods.test', { a: ['198.18.0.2'], ttlS: 600 });
  const results: object[] = [];
  for await (const update of provider.watch(new AbortController().signal)) {
    if (update.type !== 'changed') continue;
    if (results.push(...update.resources) === 2) break;
    server.set('pods.test', { a: addresses, ttlS: 600 });
    log.observe('n1', false, 'api/198-18-0-2-80');
    setImmediate(() => provider.noteFailure({ pool: 'api', id: '198-18-0-2-80', isRefused: false }));
  }
  expect(results).toMatchObject([{ items }, { items: remaining }]);
});

it.each([
  [false, [{ address: '198.18.0.2:80' }, { address: '198.18.0.3:80' }]],
  [true, [{ address: '198.18.0.3:80' }]],
])('looks a name up after a broken connection, and drops its address if isRefused is %s', async (isRefused, left) => {
  const { server, items, provider } = await setUp();
  server.set('pods.test', { a: ['198.18.0.2'], ttlS: 600 });
  const results: object[] = [];
  for await (const update of provider.watch(new AbortController().signal)) {
    if (update.type !== 'changed') continue;
    if (results.push(...update.resources) === 2) break;
    server.set('pods.test', { a: ['198.18.0.3'], ttlS: 600 });
    setImmediate(() => provider.noteFailure({ pool: 'api', id: '198-18-0-2-80', isRefused }));
  }
  expect(results).toMatchObject([{ items }, { items: left }]);
});

it.each([
  ['keeps', 'down', ['10.0.0.2:80', '10.0.0.3:80']],
  ['drops', 'up', ['10.0.0.3:80']],
])('%s an omitted private address that is up, and has refused a connection while it was %s', async (_, was, left) => {
  const { server, log, provider } = await setUp();
  const items = [{ address: '10.0.0.2:80', priority: 0, weight: 0 }];
  log.run({ type: 'discovery.put', pool: 'api', source: SOURCE, items, fault: '' });
  log.observe('n1', was === 'up', 'api/10-0-0-2-80');
  server.set('pods.test', { a: ['10.0.0.2'] });
  const results: DnsResult[] = [];
  for await (const update of provider.watch(new AbortController().signal)) {
    if (update.type !== 'changed') {
      // The first lookup is under way, so the one that this failure causes begins after the recovery.
      provider.noteFailure({ pool: 'api', id: '10-0-0-2-80', isRefused: true });
      log.observe('n1', true, 'api/10-0-0-2-80');
      continue;
    }
    if (results.push(...update.resources) === 3) break;
    if (results.length === 2) server.set('pods.test', { a: ['10.0.0.3'] });
    setImmediate(() => provider.poll(performance.now() + LOOKUP_OVERDUE_MS / 2));
  }
  expect(results[2]?.items?.map(({ address }) => address)).toEqual(left);
});

it.each<[string, string[] | null, string[]]>([
  ['drops a private address if the name has another', ['10.0.0.3'], ['10.0.0.3:80']],
  ['drops a private address if the name is empty', [], []],
  ['drops a private address if the name does not exist', null, []],
])('%s', async (_, addresses, left) => {
  const { server, log, provider } = await setUp({ removeAfterMs: null });
  const items = [{ address: '10.0.0.2:80', priority: 0, weight: 0 }];
  log.run({ type: 'discovery.put', pool: 'api', source: SOURCE, items, fault: '' });
  if (addresses !== null) server.set('pods.test', { a: addresses });
  const results: DnsResult[] = [];
  for await (const update of provider.watch(new AbortController().signal))
    if (update.type === 'changed' && results.push(...update.resources) > 0) break;
  expect(results[0]?.items?.map(({ address }) => address)).toEqual(left);
});

it.for<[string, string[], object[]]>([
  ['another container', ['198.18.0.3'], [{ address: '198.18.0.3:80' }]],
  ['no container', [], []],
])('drops a container that has not failed as soon as Docker lists %s', async ([, addresses, remaining], { skip }) => {
  skip(process.platform !== 'linux', NEEDS_LOOPBACK_RANGE);
  const { server, items, provider } = await setUp({ refreshMinMs: 600_000, refreshMaxMs: 600_000 }, '127.0.0.11');
  server.set('pods.test', { a: ['198.18.0.2'], ttlS: 600 });
  const results: object[] = [];
  for await (const update of provider.watch(new AbortController().signal)) {
    if (update.type !== 'changed') continue;
    if (results.push(...update.resources) === 2) break;
    server.set('pods.test', { a: addresses, ttlS: 600 });
  }
  expect(results).toMatchObject([{ items }, { items: remaining }]);
});

it('keeps an address that is omitted from a name that Docker forwards', async ({ skip }) => {
  skip(process.platform !== 'linux', NEEDS_LOOPBACK_RANGE);
  const { server, items, provider } = await setUp({}, '127.0.0.11');
  server.set('pods.test', { a: ['198.18.0.3'], ttlS: 60 });
  for await (const update of provider.watch(new AbortController().signal)) {
    if (update.type !== 'changed') continue;
    expect(update.resources).toMatchObject([{ items: [...items, { address: '198.18.0.3:80' }] }]);
    break;
  }
});
