/** Tests the warning of a node that could not renew a certificate for lack of `acmeDnsHook`. */
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster } from '../../testing/index.ts';
import { AcmeFixture } from './testing/fixture.ts';

it.each([
  ['dns-01', null, [expect.stringMatching(/^node n1 has no acmeDnsHook, .* certificate shop/)]],
  ['dns-01', 'true', []],
  ['http-01', null, []],
])('reports whether a node can renew with %s if its hook is %s', async (challenge, acmeDnsHook, expected) => {
  const acme = await AcmeFixture.start();
  onTestFinished(() => acme.close());
  acme.put();
  await acme.after();
  acme.put('shop', { challenge });
  const cluster = new TestCluster({ clusterSecret: 'between us', clusterName: 'test', acmeDnsHook });
  onTestFinished(() => cluster.close());
  const node = await cluster.startFrom(acme.log.state);
  await node.whenReady();
  const warnings: string[] = (await node.request('/v1/status')).body.warnings;
  expect(warnings.filter((text) => text.includes('acmeDnsHook'))).toEqual(expected);
});
