/** Tests that the tables of the cluster do not present the last reports of a dead node as current. */
import { expect, it } from 'vitest';
import { runInThread } from '../../testing/index.ts';
import { serveLists } from '../../testing/stub-api.ts';

const list = async (name: string, item: object) =>
  (await runInThread({ args: [name, '--local', '--server', await serveLists({ [name]: [item] })], env: {} })).stdout;

it('shows no role for a dead member', async () => {
  expect(await list('members', { id: 'n3', role: 'follower', alive: false, reasons: [] })).toMatch(/^n3 +unknown /m);
});

it('marks the observations that do not count', async () => {
  const observers = ['n1', 'n3'].map((node) => ({ node, ok: true, counts: node === 'n1' }));
  expect(await list('health', { since: 0, observers })).toContain('n1 ✓  n3 ✓ (not counted)');
});
