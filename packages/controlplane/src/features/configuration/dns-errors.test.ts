/** The API rejects new CNAME loops, while a stored one blocks no other change. */
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { checkDocument } from './check-document.ts';
import { restoreInto } from '../../recovery/restore.ts';
import { type Backup, captureBackup } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const loop = (name: string) => ({ name, values: [`${name}.lb.test`] });
const documentWith = (...records: object[]) => ({
  pools: [{ name: 'api', health: { protocol: 'none' }, backends: [{ id: 'b1', address: '127.0.0.1:1' }] }],
  steering: { dns: { zones: [{ name: 'lb.test', records: [...records, { name: 'api', pool: 'api' }] }] } },
});

it('rejects new CNAME loops and accepts stored ones', async () => {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.close());
  const log = new TestLog();
  log.join('n1');
  expect(log.run({ type: 'config.replace', document: documentWith(loop('old')) })).toMatchObject({ ok: true });
  restoreInto(join(cluster.directory, 'n1'), JSON.parse([...captureBackup(log.state, true)].join('')) as Backup);
  const [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
  const put = (body: object, path = '/v1/config') => node.request(path, { method: 'PUT', body });
  const rejected = (name: string) => ({
    status: 422,
    body: { error: { details: [{ message: expect.stringContaining(`loop (${name}.lb.test -> ${name}.lb.test)`) }] } },
  });
  const added = documentWith(loop('new'), loop('old'));
  expect(await put(added)).toMatchObject(rejected('new'));
  expect(await put(added, '/v1/config?dryRun=true')).toMatchObject(rejected('new'));
  expect(await put({ address: 'API.lb.test:80' }, '/v1/pools/api/backends/b1')).toMatchObject(rejected('api'));
  expect((await put(documentWith({ name: 'www', nodes: true }, loop('old')))).status).toBe(200);
});

it('rejects CNAME loops in offline validation', () => {
  expect(() => checkDocument(JSON.stringify(documentWith(loop('new'))))).toThrow('the configuration has 1 error');
});
