/** The API rejects unknown node names and inline passwords in `steering.bgp`. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const router = { address: '10.0.0.1', asn: 65_000 };

let cluster: TestCluster;
let node: TestNode;
beforeAll(async () => {
  cluster = new TestCluster();
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
});
afterAll(() => cluster.close());

function put(bgp: object, query = '') {
  const body = { steering: { bgp: { asn: 65_010, neighbors: [router], ...bgp } } };
  return node.request(`/v1/config${query}`, { method: 'PUT', body });
}

it('rejects new names of non-members unless forced, and accepts names that are configured already', async () => {
  const bgp = { neighbors: [{ ...router, nodes: ['n1', 'n7'] }], nodes: [{ name: 'n8', asn: 65_018 }] };
  const details = [
    { path: 'steering.bgp.neighbors[0].nodes[1]', message: '"n7" is not a member' },
    { path: 'steering.bgp.nodes[0].name', message: '"n8" is not a member' },
  ];
  expect((await put(bgp)).body.error).toMatchObject({ code: 'INVALID_CONFIG', details });
  expect((await put(bgp, '?dryRun=true')).status).toBe(422);
  const { revision } = (await put(bgp, '?force=true')).body;

  // This is also the situation after these nodes were removed.
  expect((await put({ ...bgp, med: 5 }, '?dryRun=true')).body.warnings).toEqual(details);
  expect((await put({ ...bgp, med: 5 })).status).toBe(200);
  expect((await put({})).status).toBe(200);
  expect((await node.request('/v1/config/rollback', { method: 'POST', body: { revision } })).status).toBe(200);
});

it('keeps an inline password out of the response and the log', async () => {
  const { status, text } = await put({ neighbors: [{ ...router, password: 'open-sesame' }] });
  expect([status, text.includes('passwordFile'), text.includes('open-sesame')]).toEqual([422, true, false]);
  const files = readdirSync(cluster.directory, { recursive: true, withFileTypes: true }).filter((file) =>
    file.isFile(),
  );
  expect(files.filter((file) => readFileSync(join(file.parentPath, file.name)).includes('open-sesame'))).toEqual([]);
});
