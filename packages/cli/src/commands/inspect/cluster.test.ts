/** Tests the member table of `flotilla members` and `flotilla status`. */
import { expect, it } from 'vitest';
import { runInThread } from '../../testing/index.ts';
import { serveLists } from '../../testing/stub-api.ts';

it('shows no role for a dead member', async () => {
  const server = await serveLists({ members: [{ id: 'n3', role: 'follower', alive: false, reasons: [] }] });
  const { stdout } = await runInThread({ args: ['members', '--local', '--server', server], env: {} });
  expect(stdout).toMatch(/^n3 +unknown /m);
});
