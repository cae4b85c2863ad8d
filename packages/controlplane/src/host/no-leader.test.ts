/** Tests the errors of a node that has lost the majority. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster } from '../testing/index.ts';

it('names the unreachable nodes instead of an election if there is no majority', async () => {
  const cluster = new TestCluster({ seedConfig: {} });
  onTestFinished(() => cluster.close());
  const [survivor, ...others] = await cluster.start(3);
  await waitFor('three voters', async () => {
    const { items } = (await survivor!.request('/v1/members')).body;
    return items.filter(({ voter }: { voter: boolean }) => voter).length === 3;
  });
  for (const node of others) await node.stop();
  const message = 'there is no majority, and therefore no leader: n1 cannot reach n2, n3';
  await waitFor('the diagnosis', async () => (await survivor!.request('/v1/leader')).body.error.message === message);
  const error = { code: 'NO_LEADER', retry: 'after', message, hint: expect.stringMatching(/^Start the missing nodes/) };
  const expected = { status: 503, body: { error } };
  expect(await survivor!.request('/v1/leader')).toMatchObject(expected);
  expect(await survivor!.request('/v1/leader/transfer', { method: 'POST', body: {} })).toMatchObject(expected);
});
