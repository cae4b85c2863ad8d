/** The API rejects new control characters, while stored ones do not block other changes. */
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { restoreInto } from '../../recovery/restore.ts';
import { type Backup, captureBackup } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const OLD = '/moved\r\nX-Old: 1';
const redirectTo = (path: string) => ({ match: { pathPrefix: '/old' }, redirect: { path } });
const documentWith = (...paths: string[]) => ({
  listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [...paths.map(redirectTo), { pool: 'api' }] }],
  pools: [{ name: 'api', health: { protocol: 'none' }, backends: [{ id: 'b1', address: '10.0.0.1:80' }] }],
});

let cluster: TestCluster;
afterEach(() => cluster.close());

it('rejects new values with control characters and accepts stored ones', async () => {
  cluster = new TestCluster();
  const log = new TestLog();
  log.run({ type: 'config.replace', document: documentWith(OLD) });
  // The state has no pins, so all parts of the backup are strings.
  restoreInto(join(cluster.directory, 'n1'), JSON.parse([...captureBackup(log.state, true)].join('')) as Backup);
  const [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
  const put = (body: object, query = '') => node.request(`/v1/config${query}`, { method: 'PUT', body });
  const refused = {
    status: 422,
    body: {
      error: {
        code: 'INVALID_CONFIG',
        details: [
          {
            path: 'listeners[0].routes[1].redirect.path',
            message: 'must not contain control characters, but contains a line break',
          },
        ],
      },
    },
  };
  expect(await put(documentWith(OLD, '/new\nX-Evil: 1'))).toMatchObject(refused);
  expect(await put(documentWith(OLD, '/new\nX-Evil: 1'), '?dryRun=true')).toMatchObject(refused);
  const health = { path: '/ready\0' };
  expect(await node.request('/v1/pools/api', { method: 'PATCH', body: { health } })).toMatchObject({
    body: {
      error: {
        details: [{ path: 'health.path', message: 'must not contain control characters, but contains U+0000' }],
      },
    },
  });
  expect((await put(documentWith(OLD, '/new'))).status).toBe(200);
});

it('rejects an initial configuration that contains control characters', async () => {
  cluster = new TestCluster({ seedConfig: documentWith('/new\nX-Evil: 1') });
  const [node] = (await cluster.start(1)) as [TestNode];
  await cluster.leader();
  // Leader tasks run in order, and the feature level is raised after the initial configuration is applied.
  await waitFor('a later leader task', async () => (await node.request('/v1/audit')).text.includes('features.raise'));
  expect((await node.request('/v1/config')).body.listeners).toEqual([]);
});
