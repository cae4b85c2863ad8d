/** Tests what the API warns of when an app with routes for testers is rolled back after a shift. */
import { freePorts } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import type { TestCluster } from '../../testing/index.ts';
import { ADMIN, type Call, callAs, must, startSecured } from '../tokens/testing/teams.ts';

const POOLS = ['blue', 'green'];
const OFFICE = { clientIp: ['10.1.0.0/16'] };

let cluster: TestCluster;
let admin: Call;
let httpPort: number | undefined;
let beforeShift: number;

const apply = (...routes: object[]) =>
  must(
    admin('PUT', '/v1/apps/store?edits=overwrite', {
      hosts: ['store.test'],
      httpPort,
      routes: [...POOLS.map((pool) => ({ match: { ...OFFICE, header: { 'X-Pool': pool } }, pool })), ...routes],
      pools: POOLS.map((name, at) => ({ name, backends: [`127.0.0.1:${at + 1}`], health: { protocol: 'none' } })),
    }),
  );

async function rollBack(body = {}): Promise<string> {
  const { warnings = [] } = await must(admin('POST', '/v1/apps/store/rollback', body));
  return JSON.stringify(warnings);
}

beforeAll(async () => {
  const started = await startSecured(1);
  [cluster, admin] = [started.cluster, callAs(started.nodes[0]!, ADMIN)];
  [httpPort] = await freePorts(1);
});
afterAll(() => cluster.close());
beforeEach(async () => {
  beforeShift = (await apply({ pool: 'blue' })).revision;
  const shift = { route: 'store', to: 'green', steps: [100] };
  const { revision } = await must(admin('POST', '/v1/shifts?guardMs=600000', shift));
  await must(admin('POST', `/v1/guards/${revision}/confirm`));
});

it('does not take the return of the visitors for the loss of a clientIp rule', async () => {
  expect(await rollBack()).toBe('[]');
});

it('does not do so either if the file has followed the shift', async () => {
  const { revision } = await apply({ pool: 'green' });
  expect(await rollBack()).toBe('[]');
  expect(await rollBack({ revision })).toMatch(
    /^\[\{"path":"app","message":"sends visitors to pool green again[^"]*"\}\]$/,
  );
});

it('warns if the rollback does remove such a rule', async () => {
  await apply({ match: { ...OFFICE, pathPrefix: '/admin' }, pool: 'blue' }, { pool: 'green' });
  expect(await rollBack({ revision: beforeShift })).toContain('without the clientIp condition');
});
