/** Tests `flotilla steering --wait`, on whose exit code scripts stop the previous owner of an address. */
import { expect, it } from 'vitest';
import { runInThread } from '../../testing/index.ts';
import { serve } from '../../testing/stub-api.ts';

/** Each response lists the holders of each address. The last one is repeated. */
async function wait(responses: string[][][], ...args: string[]) {
  const server = await serve(({ url }, response) => {
    const holdersByAddress = (url === '/v1/steering' && responses.length > 1 ? responses.shift() : responses[0]) ?? [];
    const addresses = holdersByAddress.map((holders, at) => {
      const placement = { mode: 'single', since: null, movingTo: null, former: null, reason: '' };
      return {
        name: `a${at}`,
        address: `10.0.0.10${at}/24`,
        holders,
        isUnserved: holders.includes('unable'),
        ...placement,
      };
    });
    response.end(JSON.stringify({ live: true, addresses, ranges: [], dns: [], nodes: [] }));
  });
  return runInThread({ args: ['steering', '--wait', ...args, '--server', server], env: {} });
}

it('waits until all addresses have a holder', async () => {
  const { code, stdout } = await wait([
    [[], []],
    [['n1'], []],
    [['n1'], ['n2']],
  ]);
  expect([code, stdout]).toEqual([0, expect.stringMatching(/^a1 .* n2/m)]);
});

it('fails if an address has no holder in time', async () => {
  const result = await wait([[['n1'], []]], '--timeout', '1s');
  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('no node holds 10.0.0.101/24') });
});

it('fails if the holder of an address cannot serve it', async () => {
  const result = await wait([[['unable']]], '--timeout', '1s');
  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('no node holds 10.0.0.100/24') });
});

it('fails if the configuration has no address', async () => {
  expect(await wait([[]])).toMatchObject({ code: 1, stderr: expect.stringContaining('has no virtual addresses') });
});
