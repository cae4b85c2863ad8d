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
      JSON.stringify(url.includes('status') ? status : { live: true, items: url.includes('members') ? members : [] }),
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
