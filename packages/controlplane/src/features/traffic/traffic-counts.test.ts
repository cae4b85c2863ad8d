/** Tests the traffic between two samples when a proxy thread has freed counters in between. */
import { joinStats, type ProxyStats } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { countTraffic } from './traffic-counts.ts';

const totals = (stats: Partial<ProxyStats>) => ({ proxied: [{ ...joinStats([]), ...stats }], kernel: [] });

it('shows the same traffic whether or not a removed backend has been pruned', async () => {
  const old = ['web', 'app', 'old', '5xx', 100] as const;
  const recent = ['web', 'app', 'new', '5xx', 3] as const;
  const failure = ['web', 'app', 'old', 'server-error', false, 100] as const;
  const until = (last: Partial<ProxyStats>) =>
    countTraffic(
      { first: totals({ requests: [old], failures: [failure] }), last: totals(last), routes: [] },
      () => undefined,
    );
  const expected = await until({
    requests: [old, recent],
    failures: [failure, ['web', 'app', 'new', 'server-error', false, 3]],
  });
  expect(expected.listeners).toHaveLength(1);
  expect(
    await until({
      requests: [recent],
      failures: [['web', 'app', 'new', 'server-error', false, 3]],
      pruned: [['web', 100, 100]],
    }),
  ).toEqual(expected);
});
