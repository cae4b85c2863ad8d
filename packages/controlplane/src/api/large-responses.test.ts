/**
 * Checks that large HTTPS responses with non-ASCII text arrive complete. A response that is written as a string can
 * hang at certain sizes near the 64 KiB high-water mark.
 */
import { request } from 'node:https';
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { parseYaml } from '@flotilla/shared/yaml';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../testing/index.ts';

const MARK_BYTES = 65_536;
const POOL = { name: 'api', backends: [{ id: 'b1', address: '127.0.0.1:9' }] };
/** The numbers of weight changes at which the backup is just below the high-water mark, and well above it. */
const CHANGES = { first: 100, last: 170 } as const;

let cluster: TestCluster;
let node: TestNode;

beforeAll(async () => {
  cluster = new TestCluster({ apiTls: CERTIFICATE_ONE });
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
});
afterAll(() => cluster.close());

async function expectBacklogDelivered(): Promise<void> {
  const { body } = await node.request('/v1/status');
  const { host, port } = node.settings.apiListen;
  let seen = '';
  const watching = request({ host, port, path: '/v1/watch?from=1', agent: false, rejectUnauthorized: false });
  watching.on('response', (response) => response.setEncoding('utf8').on('data', (text: string) => (seen += text)));
  watching.on('error', () => undefined);
  watching.end();
  await waitFor('the newest event', () => seen.includes(`"revision":${body.revision}`));
  watching.destroy();
}

async function expectComplete(path: string): Promise<void> {
  const { status, text, headers } = await node.request(path);
  expect([status, Buffer.byteLength(text)], path).toEqual([200, Number(headers['content-length'])]);
}

it('delivers complete backups around the high-water mark, and the long history that results', async () => {
  const sizes: number[] = [];
  expect((await node.request('/v1/pools/api', { method: 'PUT', body: POOL })).status).toBe(200);
  for (let change = 1; change <= CHANGES.last; change += 1) {
    const body = { weight: change + 1 };
    expect((await node.request('/v1/pools/api/backends/b1', { method: 'PATCH', body })).status).toBe(200);
    if (change < CHANGES.first) continue;
    const { text, body: backup } = await node.request('/v1/backup');
    expect(backup, text.slice(-100)).toMatchObject({ kind: 'flotilla-backup', revision: expect.any(Number) });
    sizes.push(Buffer.byteLength(text));
  }
  expect(sizes[0], 'smaller than the mark at first').toBeLessThan(MARK_BYTES);
  expect(sizes.at(-1), 'larger in the end').toBeGreaterThan(MARK_BYTES);
  await expectComplete('/v1/config/history?limit=1000');
  await expectComplete('/v1/audit?limit=1000');
  await expectBacklogDelivered();
});

it.each(['/openapi.json', '/metrics'])('delivers the complete response for %s', expectComplete);

it('serves the OpenAPI document as YAML with the same content', async () => {
  const [json, yaml] = await Promise.all([node.request('/openapi.json'), node.request('/docs/yaml')]);
  expect(yaml.text).toMatch(/^openapi: /);
  expect(parseYaml(yaml.text)).toEqual(json.body);
});
