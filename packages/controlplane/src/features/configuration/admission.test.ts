/** Sends each kind of invalid configuration through each entrance, and checks that stored errors block nothing. */
import { CERTIFICATE_ONE, CERTIFICATE_TWO, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Keyring } from '../../secrets/keyring.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { TestCluster, type TestNode, type TestResponse } from '../../testing/index.ts';
import { ScriptedProvider } from '../../testing/scripted-provider.ts';
import type { Resource } from '../providers/state/resources.ts';
import { checkDocument } from './check-document.ts';

const { certPem, keyPem } = CERTIFICATE_ONE;
const listener = (route: object) => ({
  port: 8080,
  protocol: 'http',
  routes: [{ respond: { status: 200 }, ...route }],
});
const VALID = {
  listeners: listener({}),
  pools: { health: { protocol: 'none' } },
  certificates: { certPem, keyPem },
  secrets: { value: 'text' },
};
type List = keyof typeof VALID;

interface Invalid {
  readonly title: string;
  readonly error: string;
  readonly document: object;
  /** Absent if the error is not part of a resource. */
  readonly item?: { readonly list: List; readonly value: object };
  /** True if the state machine rejects it too, so that no version has stored it. */
  readonly isNeverStored?: true;
}

function inItem(title: string, error: string, list: List, value: object): Invalid {
  return { title, error, item: { list, value }, document: { [list]: [{ name: 'x', ...value }] } };
}

const loop = ['a', 'b'].map((name, at) => ({ name, values: [`${'ba'[at]}.example.test`] }));
const INVALID: readonly Invalid[] = [
  inItem('an expression of a route', 'regular expression', 'listeners', listener({ match: { pathRegex: '(' } })),
  inItem(
    'an expression of a filter',
    'regular expression',
    'listeners',
    listener({ filters: [{ type: 'deny', when: { not: [{ hostRegex: '(?=a)' }] } }] }),
  ),
  inItem('an expression of a health check', 'regular expression', 'pools', {
    health: { protocol: 'http', expectBodyRegex: '[' },
  }),
  inItem('a NUL in a path', 'control characters', 'pools', { health: { protocol: 'http', path: '/a\0b' } }),
  inItem(
    'a line break in a condition named body',
    'control characters',
    'listeners',
    listener({ match: { query: { body: 'a\r\nb' } } }),
  ),
  inItem('the key of another certificate', 'is not the key', 'certificates', {
    certPem,
    keyPem: CERTIFICATE_TWO.keyPem,
  }),
  inItem('a truncated certificate', 'no complete PEM', 'certificates', { certPem: certPem.slice(0, 200), keyPem }),
  inItem('a private key in the chain', 'contains a private key', 'certificates', { certPem: certPem + keyPem, keyPem }),
  {
    ...inItem('a secret that is too large', 'at most 2097152 bytes', 'secrets', { value: 'é'.repeat(1_048_577) }),
    isNeverStored: true,
  },
  {
    title: 'a CNAME loop',
    error: 'loop',
    document: { steering: { dns: { zones: [{ name: 'example.test', records: loop }] } } },
  },
  {
    title: 'a BGP password',
    error: 'passwordFile',
    document: { steering: { bgp: { neighbors: [{ password: 'text' }] } } },
    isNeverStored: true,
  },
];
const IN_RESOURCES = INVALID.flatMap(({ item, ...rest }) => (item === undefined ? [] : [{ ...rest, ...item }]));
const STORABLE = INVALID.filter(({ isNeverStored }) => isNeverStored !== true);

/** Without an encryption key, because no check may depend on one. */
const SETTINGS = { clusterSecret: '' };

function logWith(...documents: object[]) {
  const log = new TestLog();
  log.join('n1');
  const results = documents.map((document) => log.run({ type: 'config.replace', document }));
  expect(results.filter(({ ok }) => !ok)).toEqual([]);
  return { log, revisions: results.map(({ revision }) => revision) };
}

function expectRefused({ status, text }: TestResponse, error: string): void {
  expect([status, text]).toEqual([422, expect.stringContaining(error)]);
}

describe('on a running node', () => {
  const provider = new ScriptedProvider('scripted', 'leader');
  const valid = Object.fromEntries(Object.entries(VALID).map(([list, value]) => [list, [{ name: 'x', ...value }]]));
  let cluster: TestCluster;
  let node: TestNode;
  let revisions: number[];

  beforeAll(async () => {
    const history = logWith(...STORABLE.map(({ document }) => document), valid);
    ({ revisions } = history);
    cluster = new TestCluster(SETTINGS, { providers: [provider] });
    node = await cluster.startFrom(history.log.state);
  });
  afterAll(() => cluster.close());

  describe.each(['', '?dryRun=true', '?force=true'])('with the query "%s"', (query) => {
    it.each(INVALID)('rejects a document with $title', async ({ document, error }) => {
      expectRefused(await node.request(`/v1/config${query}`, { method: 'PUT', body: document }), error);
    });

    it.each(STORABLE)('rejects a rollback to $title', async (invalid) => {
      const body = { revision: revisions[STORABLE.indexOf(invalid)], exact: true };
      expectRefused(await node.request(`/v1/config/rollback${query}`, { method: 'POST', body }), invalid.error);
    });
  });

  it.each(IN_RESOURCES)('rejects a resource and a patch with $title', async ({ list, value, error }) => {
    for (const method of ['PUT', 'PATCH'])
      for (const query of ['', '?dryRun=true'])
        expectRefused(await node.request(`/v1/${list}/x${query}`, { method, body: value }), error);
  });

  it.each(IN_RESOURCES)('rejects a provided resource with $title', async ({ title, list, value, error }) => {
    const route = () => ({ listener: 'x', order: '', route: (value as typeof VALID.listeners).routes[0] });
    const content = list === 'listeners' ? { kind: 'route', value: route() } : { kind: list.slice(0, -1), value };
    const { rejected } = await provider.list([{ name: 'provided', object: title, ...content } as Resource]);
    expect(rejected).toMatchObject([{ object: title, reason: expect.stringContaining(error) }]);
  });

  it.each([{ pathRegex: '(' }, { clientIp: ['nonsense'] }, { header: { 'no name': 'a' } }])(
    'refuses the requests of a provided access rule with the invalid condition %j',
    async (broken) => {
      const host = `${Object.keys(broken)[0]?.toLowerCase()}.test`;
      const route = { match: { host, pathPrefix: '/admin', ...broken }, pool: 'x', filters: [{ type: 'deny' }] };
      const value = { listener: 'x', order: '', route };
      await provider.list([{ kind: 'route', name: 'rule', object: 'rule', value } as Resource]);
      const routes = (await node.request('/v1/backup')).body.tables.providedRoutes;
      expect(routes).toMatchObject([
        ['rule', { route: { match: { host, pathPrefix: '/admin' }, respond: { status: 503 } } }],
      ]);
    },
  );
});

it.each(INVALID)('rejects $title offline', ({ document, error }) => {
  const details = expect.arrayContaining([expect.objectContaining({ message: expect.stringContaining(error) })]);
  expect(() => checkDocument(document)).toThrow(expect.objectContaining({ details }));
});

it.each(INVALID)('rejects an initial configuration with $title', async ({ document, error }) => {
  const cluster = new TestCluster({ ...SETTINGS, seedConfig: document });
  onTestFinished(() => cluster.close());
  const [node] = (await cluster.start(1)) as [TestNode];
  const line = await waitFor('a result', () =>
    node.logLines.find((text) => text.includes('initial configuration is invalid')),
  );
  expect(line).toContain(error);
  expect((await node.request('/v1/config/history')).body.items).toEqual([]);
});

it('reports only the typo of an initial configuration that also has recent fields', async () => {
  const cluster = new TestCluster({ ...SETTINGS, seedConfig: { settings: { guard: { watchMs: 60_000 } }, pols: [] } });
  onTestFinished(() => cluster.close());
  const [node] = (await cluster.start(1)) as [TestNode];
  const line = await waitFor('a result', () =>
    node.logLines.find((text) => text.includes('initial configuration is invalid')),
  );
  expect(line).toContain('pols');
  expect(line).not.toContain('feature level');
});

it('accepts unrelated changes and new encryption while all kinds of errors are stored', async () => {
  const items = (wanted: List) =>
    IN_RESOURCES.filter(({ list }) => list === wanted).map(({ value }, at) => ({
      ...value,
      name: `x${at}`,
      ...(wanted === 'listeners' && { port: 8080 + at }),
    }));
  const { steering } = STORABLE.at(-1)!.document as { steering: object };
  const document = {
    listeners: items('listeners'),
    pools: items('pools'),
    certificates: items('certificates'),
    steering,
  };
  const { log, revisions } = logWith(document);
  const cluster = new TestCluster();
  onTestFinished(() => cluster.close());
  const node = await cluster.startFrom(log.state);
  const changed = { ...document, settings: { viaName: 'other' } };
  for (const [method, path, body] of [
    ['PUT', 'config?dryRun=true', changed],
    ['POST', 'certificates/reseal', undefined],
    ['PUT', 'config?wait=commit', changed],
    ['PATCH', 'pools/x0?wait=commit', { health: { intervalMs: 9_000 } }],
    ['POST', 'config/rollback?wait=commit', { revision: revisions[0], keep: ['certificates'] }],
  ] as const) {
    const { status, text } = await node.request(`/v1/${path}`, { method, body });
    expect(status, `${path}: ${text}`).toBe(200);
  }
});

it('rejects a rollback to a secret whose encryption key has been retired', async () => {
  const retired = new Keyring({ keys: ['01'.repeat(32)], clusterSecret: '', clusterName: 'test' });
  const { log, revisions } = logWith({ secrets: [{ name: 'x', value: retired.seal('x', 'text', 'secret') }] }, {});
  const cluster = new TestCluster();
  onTestFinished(() => cluster.close());
  const node = await cluster.startFrom(log.state);
  const body = { revision: revisions[0] };
  expectRefused(await node.request('/v1/config/rollback', { method: 'POST', body }), 'is encrypted with key');
});
