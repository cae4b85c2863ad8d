/** Tests the traffic between two samples when a proxy thread has freed counters in between. */
import { joinStats, type ProxyStats } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { countTraffic } from './traffic-counts.ts';

const totals = (stats: Partial<ProxyStats>) => ({ proxied: [{ ...joinStats([]), ...stats }], kernel: [] });

it('shows the same traffic whether or not a removed backend has been pruned', async () => {
  const old = ['web', 'app', 'old', '5xx', 100] as const;
  const recent = ['web', 'app', 'new', '5xx', 3] as const;
  const until = (last: Partial<ProxyStats>) =>
    countTraffic({ first: totals({ requests: [old] }), last: totals(last), routes: [] }, () => undefined);
  const expected = await until({ requests: [old, recent] });
  expect(expected.listeners).toHaveLength(1);
  expect(await until({ requests: [recent], pruned: [['web', '5xx', 100]] })).toEqual(expected);
});
