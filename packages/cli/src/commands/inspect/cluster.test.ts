/** Tests the member table of `flotilla members` and `flotilla status`. */
import { expect, it } from 'vitest';
import { runInThread } from '../../testing/index.ts';
import { serve, serveLists } from '../../testing/stub-api.ts';

it('shows no role for a dead member', async () => {
  const server = await serveLists({ members: [{ id: 'n3', role: 'follower', alive: false, reasons: [] }] });
  const { stdout } = await runInThread({ args: ['members', '--local', '--server', server], env: {} });
  expect(stdout).toMatch(/^n3 +unknown /m);
});

it('shows the same role for the queried node in the summary and in the table', async () => {
  const status = { node: { id: 'n1' }, role: 'candidate', ready: true, leader: null, warnings: [], proxyThreads: [] };
  const members = [{ id: 'n1', role: 'follower', alive: true, reasons: [] }];
  const server = await serve(({ url = '' }, response) =>
    response.end(
      JSON.stringify(
        url.includes('status')
          ? status
          : { live: true, isComplete: true, addresses: [], items: url.includes('members') ? members : [] },
      ),
    ),
  );
  const { stdout } = await runInThread({ args: ['status', '--server', server], env: {} });
  expect(stdout).toMatch(/^role +candidate$[^]*^n1 +candidate /m);
});

it.each([
  ['/', false],
  ['/flotilla', true],
])('warns only if the server URL has a path, which is ignored: %s', async (path, warns) => {
  const server = await serve((_, response) => response.end('{"live":true,"items":[]}'));
  const { stderr } = await runInThread({ args: ['health', '--server', `http://${server}${path}`], env: {} });
  expect(stderr.includes(`ignoring the path ${path}`)).toBe(warns);
});

it.each([
  [[37], ['n2', 'n37', 'n1', 'n3', 'n4', 'n5'], '49 ready, 1 down'],
  [
    Array.from({ length: 20 }, (_, index) => index + 5),
    ['n2', ...Array.from({ length: 11 }, (_, index) => `n${index + 5}`)],
    '30 ready, 20 down',
  ],
])('counts fifty members in the status, and lists those that matter: %#', async (down, listed, counts) => {
  const status = { node: { id: 'n2' }, role: 'leader', ready: true, leader: null, warnings: [], proxyThreads: [] };
  const members = Array.from({ length: 50 }, (_, index) => 50 - index).map((number) => ({
    id: `n${number}`,
    voter: number <= 5,
    alive: !down.includes(number),
    ready: true,
    zone: number <= 30 ? 'a' : 'b',
    reasons: [],
  }));
  const server = await serve(({ url = '' }, response) =>
    response.end(
      JSON.stringify(
        url.includes('status')
          ? status
          : { live: true, isComplete: true, addresses: [], items: url.includes('members') ? members : [] },
      ),
    ),
  );
  const run = async (...args: string[]) => (await runInThread({ args: [...args, '--server', server], env: {} })).stdout;
  const table = await run('status');
  expect(table.match(/^n\d+/gm)).toEqual(listed);
  expect(table).toMatch(new RegExp(`^nodes +${counts}$[^]*^zones +30 in a, 20 in b$`, 'm'));
  expect(table).toContain(`… and ${50 - listed.length} more`);
  expect(JSON.parse(await run('status', '--output', 'json')).members).toHaveLength(50);
  expect((await run('members')).match(/^n\d+/gm)).toEqual(members.map(({ id }) => id).reverse());
});

it.each([
  ['a holder', { holders: ['n1'] }, /^addresses +10.0.0.100\/24 on n1$(?![^]*repair)/m],
  ['a holder that cannot serve', { holders: ['n2'], isUnserved: true }, /on no node$[^]*cannot connect: why$/m],
])('shows an address with %s in the status', async (_, placement, expected) => {
  const status = { node: { id: 'n1' }, quorum: true, ready: true, leader: null, warnings: [], proxyThreads: [] };
  const addresses = [{ name: 'web', address: '10.0.0.100/24', reason: 'why', ...placement }];
  const others = { live: true, isComplete: true, items: [], addresses, nodes: [{ id: 'n1', can: ['web'] }] };
  const server = await serve(({ url = '' }, response) =>
    response.end(JSON.stringify(url.includes('status') ? status : others)),
  );
  expect((await runInThread({ args: ['status', '--server', server], env: {} })).stdout).toMatch(expected);
});
