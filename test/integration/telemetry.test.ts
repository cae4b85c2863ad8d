/**
 * Tests what a node reports about each request: the access log on stdout, and the spans that it sends to a collector.
 * Spans are validated against the OTLP specification (opentelemetry.io/docs/specs/otlp,
 * opentelemetry/proto/trace/v1/trace.proto).
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';

type Check = (value: unknown) => boolean;
type Fields = Readonly<Record<string, unknown>>;

const isString: Check = (value) => typeof value === 'string';
const isName: Check = (value) => typeof value === 'string' && value !== '';
const isId =
  (digits: number): Check =>
  (value) =>
    typeof value === 'string' && new RegExp(`^[0-9a-f]{${digits}}$`).test(value) && !/^0+$/.test(value);
const isInteger64: Check = (value) => typeof value === 'string' && /^-?\d{1,19}$/.test(value);
const isEnum =
  (max: number): Check =>
  (value) =>
    Number.isInteger(value) && Number(value) >= 0 && Number(value) <= max;
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);

/** Builds a check that a message has all required fields, only valid values, and no unknown fields. */
const message =
  (required: Readonly<Record<string, Check>>, optional: Readonly<Record<string, Check>> = {}): Check =>
  (value) => {
    const fields = value as Fields;
    const all = { ...optional, ...required };
    const invalid = [
      ...Object.keys(required).filter((name) => fields[name] === undefined),
      ...Object.keys(fields).filter((name) => all[name]?.(fields[name]) !== true),
    ];
    if (invalid.length > 0) console.log(`invalid fields in ${JSON.stringify(value)}: ${invalid.join(', ')}`);
    return invalid.length === 0;
  };

const isValue = (value: unknown): boolean =>
  Object.keys(value as Fields).length === 1 && message({}, { stringValue: isString, intValue: isInteger64 })(value);
const hasUniqueKeys: Check = (value) => {
  const keys = (value as { key: string }[]).map(({ key }) => key);
  return new Set(keys).size === keys.length;
};
const isAttributes: Check = (value) => listOf(message({ key: isName, value: isValue }))(value) && hasUniqueKeys(value);
const isSpan = message(
  {
    traceId: isId(32),
    spanId: isId(16),
    name: isName,
    kind: isEnum(5),
    startTimeUnixNano: isInteger64,
    endTimeUnixNano: isInteger64,
  },
  {
    parentSpanId: isId(16),
    attributes: isAttributes,
    events: listOf(message({ timeUnixNano: isInteger64, name: isName })),
    status: message({}, { code: isEnum(2), message: isString }),
  },
);
const isScopeSpans = message({ scope: message({ name: isName }, { version: isString }), spans: listOf(isSpan) });
const isRequest = message({
  resourceSpans: listOf(message({ resource: message({ attributes: isAttributes }), scopeSpans: listOf(isScopeSpans) })),
});

interface Received {
  readonly url: string;
  readonly type: string;
  readonly body: {
    readonly resourceSpans: readonly {
      readonly resource: object;
      readonly scopeSpans: readonly { readonly spans: readonly Fields[] }[];
    }[];
  };
}
const received: Received[] = [];
const spans = (): Fields[] =>
  received
    .flatMap(({ body }) => body.resourceSpans)
    .flatMap((resource) => resource.scopeSpans.flatMap((scope) => scope.spans));

async function receive(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { url = '', headers } = request;
  received.push({ url, type: headers['content-type'] ?? '', body: (await json(request)) as Received['body'] });
  response.setHeader('content-type', 'application/json').end('{}');
}
const collector = createServer((request, response) => void receive(request, response));
let cluster: Cluster;

beforeAll(async () => {
  await new Promise<void>((resolve) => collector.listen(0, '127.0.0.1', resolve));
  const { port } = collector.address() as AddressInfo;
  cluster = await Cluster.start({
    nodes: 1,
    backends: 1,
    settings: { otlpEndpoint: `http://127.0.0.1:${port}` },
    env: { FLOTILLA_DEBUG: '1' },
    document: ([backend]: readonly { port: number }[]) => ({
      listeners: [
        {
          name: 'web',
          port: 8080,
          protocol: 'http',
          traceContext: { startRatio: 1 },
          routes: [{ match: { pathPrefix: '/gone' }, pool: 'gone' }, { pool: 'api' }],
        },
        { name: 'logged', port: 8081, protocol: 'http', accessLog: { sampleRatio: 1 }, routes: [{ pool: 'api' }] },
      ],
      pools: [{ name: 'api', backends: [{ id: 'b1', address: `127.0.0.1:${backend?.port}` }] }, { name: 'gone' }],
    }),
  });
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  collector.close();
});

it('exports spans that conform to the OTLP specification', async () => {
  const [node] = cluster.nodes;
  const get = (path: string, headers: Record<string, string> = {}) =>
    fetch(`http://127.0.0.1:${node?.webPort}${path}`, { headers });
  const traceId = '4bf92f3577b34da6a3ce929d0e0e4736';
  const traceparent = `00-${traceId}-00f067aa0ba902b7-01`;
  const response = await get('/hello?q=1', { traceparent });
  const failed = await get('/gone');
  expect([response.status, failed.status]).toEqual([200, 503]);
  await waitFor('both spans', () => spans().length === 2);
  expect(received.map(({ url, type }) => [url, type])).toContainEqual(['/v1/traces', 'application/json']);
  for (const { body } of received) expect(isRequest(body)).toBe(true);
  expect(received[0]?.body.resourceSpans[0]?.resource).toMatchObject({
    attributes: [
      { key: 'service.name', value: { stringValue: 'test' } },
      { key: 'service.instance.id', value: { stringValue: 'n1' } },
      { key: 'service.version' },
    ],
  });
  expect(spans()).toMatchObject([
    { traceId, parentSpanId: '00f067aa0ba902b7', name: 'GET', kind: 2 },
    { name: 'GET /gone', status: { code: 2, message: 'no-backend' } },
  ]);
  for (const span of spans())
    expect(BigInt(String(span['endTimeUnixNano']))).toBeGreaterThan(BigInt(String(span['startTimeUnixNano'])));
});

interface Line {
  readonly thread: string;
  readonly time: string;
  readonly access: Readonly<Record<string, unknown>>;
}

const lines = (): Line[] =>
  cluster
    .node('n1')
    .process.output.split('\n')
    // The last line may be incomplete.
    .slice(0, -1)
    .filter((line) => line.includes('"access":{'))
    .map((line) => JSON.parse(line) as Line)
    // Failed requests of the other listener are logged too.
    .filter(({ access }) => access['listener'] === 'logged');
const getLogged = async (path: string): Promise<void> => {
  await (await fetch(`http://127.0.0.1:${cluster.node('n1').webPort + 1}${path}`)).text();
};

it('logs one JSON line per request from the proxy thread that served it', async () => {
  const before = lines().length;
  for (let index = 0; index < 20; index++) await getLogged(`/${index}`);
  const seen = await waitFor('twenty lines', () => (lines().length >= before + 20 ? lines().slice(before) : null));
  expect(seen.map(({ access }) => access['target'])).toEqual(Array.from({ length: 20 }, (_, index) => `/${index}`));
  expect(seen[0]).toMatchObject({ thread: 'proxy-0', access: { status: 200, pool: 'api', backend: 'b1' } });
  expect(Number.isNaN(Date.parse(seen[0]?.time ?? ''))).toBe(false);
});

it('counts the headers that it drops for their underscores, and logs a name once', async () => {
  const node = cluster.node('n1');
  for (const name of ['Api_Key', 'API_KEY', 'Last_One'])
    await (await fetch(`http://127.0.0.1:${node.webPort + 1}/`, { headers: { [name]: '1' } })).text();
  const metric = 'flotilla_underscore_headers_dropped_total{listener="logged"} 3\n';
  await waitFor('the metric', async () => (await node.call('GET', '/metrics')).body.includes(metric));
  await node.process.waitForOutput(/"header":"last_one"/);
  expect(node.process.output.match(/"header":"api_key"/g)).toHaveLength(1);
});

it('keeps writing the access log after the control thread crashes', async () => {
  expectIncidents('crash');
  const node = cluster.node('n1');
  const { startedAt } = (await node.status()).node;
  node.process.signal('SIGUSR2');
  await node.process.waitForOutput(/thread crashed/);
  await getLogged('/without-control');
  await waitFor('its line', () => lines().some(({ access }) => access['target'] === '/without-control'));
  await waitFor('a new control thread', async () => (await node.status()).node.startedAt !== startedAt);
  await node.waitReady();
});
