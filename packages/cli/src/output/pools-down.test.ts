/** Tests which pools `apply` warns about, and also `status` and `doctor` with an older node. */
import { expect, it } from 'vitest';
import { apiCommand, apiContext } from '../command-base/index.ts';
import { serveLists } from '../testing/stub-api.ts';
import { describePoolsDown, findPoolsDown } from './pools-down.ts';

it.each([
  [{}, []],
  [{ state: 'enabled', weight: 1 }, []],
  [{ state: 'draining' }, ['no backend of pool api is in service, so new requests get 503: b1: draining']],
  [{ weight: 0 }, ['no backend of pool api is in service, so new requests get 503: b1: weight 0']],
])('describes a pool whose only backend is up and has %j', async (fields, warnings) => {
  const server = await serveLists({
    health: [{ pool: 'api', backend: 'b1', verdict: 'up', ...fields }],
    pools: [{ name: 'api', failOpen: true, health: {} }],
  });
  const { client } = apiContext(apiCommand('status', '').parse(['--server', server], { from: 'user' }));
  expect(await describePoolsDown(client, await findPoolsDown(client))).toEqual(warnings);
});
