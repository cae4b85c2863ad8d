/** Tests the requests of `deploy` with a team's token, for servers that the pools of others have too. */
import { freePorts } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import type { TestCluster } from '../../testing/index.ts';
import { ADMIN, type Call, callAs, createToken, must, startSecured } from '../tokens/testing/teams.ts';

const HOLD = { enabledSince: 0, wasDraining: false, isUntouched: true, failed: '' };
const BEFORE_DRAIN = { hold: HOLD };
const BEFORE_COMMAND = { release: 'new' };
const [OWN, SHARED] = ['127.0.0.1:1', '127.0.0.1:2'];
const UNCHECKED = { health: { protocol: 'none' } };

let cluster: TestCluster;
let [admin, shop, both]: [Call, Call, Call] = [] as never;
let httpPort: number | undefined;

const apply = (app: string, fields: object) =>
  must(admin('PUT', `/v1/apps/${app}`, { hosts: [`${app}.test`], httpPort, ...UNCHECKED, ...fields }));
const record = (call: Call, id: string, body: object) => call('PATCH', `/v1/pools/shop/backends/${id}/release`, body);

/** Returns whether the topology marks each server of the shop, and the statuses of the steps that precede its restart. */
async function outcomesFor(call: Call): Promise<string[]> {
  const { pools } = await must(call('GET', '/v1/topology'));
  const outcomes: string[] = [];
  for (const { id, isShared = false } of pools.find(({ name }: { name: string }) => name === 'shop').backends) {
    const responses = [await record(call, id, BEFORE_DRAIN), await record(call, id, BEFORE_COMMAND)];
    outcomes.push([id, isShared, ...responses.map(({ status }) => status)].join(' '));
  }
  return outcomes;
}

const ALLOWED = ['a false 200 200', 'b false 200 200'];

beforeAll(async () => {
  const started = await startSecured(1);
  const node = started.nodes[0]!;
  const teamOf = async (name: string, apps: string[]) =>
    callAs(node, await createToken(node, { name, apps, hosts: ['*.test'] }));
  [cluster, admin] = [started.cluster, callAs(node, ADMIN)];
  [shop, both] = [await teamOf('shop-ci', ['shop']), await teamOf('both-ci', ['shop', 'rival'])];
  [httpPort] = await freePorts(1);
});
afterAll(() => cluster.close());
beforeEach(async () => {
  await must(admin('PUT', '/v1/config?changeApps=*', {}));
  await apply('shop', { backends: [OWN, SHARED].map((address, at) => ({ id: 'ab'[at], address })) });
});

it('refuses a server from the moment that another app has it, unless the token can drain it there', async () => {
  expect(await outcomesFor(shop)).toEqual(ALLOWED);
  await apply('rival', { backends: [SHARED] });
  expect(await outcomesFor(shop)).toEqual(['a false 200 200', 'b true 403 403']);
  for (const call of [both, admin]) expect(await outcomesFor(call)).toEqual(ALLOWED);
});

it('says who can deploy it, names nothing of the other team, and lets the deployment clean up', async () => {
  await apply('rival', { backends: [SHARED] });
  const { text } = await record(shop, 'b', BEFORE_DRAIN);
  expect(text).toMatch(/also uses shop\/b.*role operator/);
  expect(text).not.toContain('rival');
  const rejected = { release: 'rejected', hold: { ...HOLD, isUntouched: false, failed: 'errors' } };
  for (const body of [rejected, { hold: null }, { release: 'previous' }]) await must(record(shop, 'b', body));
});

it.each([
  ['has it in maintenance', { backends: [{ address: SHARED, state: 'maintenance' }] }],
  [
    'has it in an idle pool',
    { backends: ['127.0.0.1:3'], pools: [{ name: 'idle', backends: [SHARED], ...UNCHECKED }] },
  ],
])('allows a server if the other app %s', async (_, fields) => {
  await apply('rival', fields);
  expect(await outcomesFor(shop)).toEqual(ALLOWED);
});
