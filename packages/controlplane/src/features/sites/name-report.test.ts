/** Tests which address families a site reports as unable to serve. */
import { expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { ClientPaths } from './client-paths.ts';
import { nameReport } from './name-report.ts';
import type { SiteName } from './plan.ts';

const ADDRESSES = ['10.1.0.1', 'fd01::1'];

it.for([
  [[], undefined],
  [['10.1.0.1'], 'IPv4'],
  [['fd01::1'], 'IPv6'],
  [ADDRESSES, undefined],
] as [string[], string | undefined][])('with no certificate on %j, limits the shortage to %s', ([broken, family]) => {
  const paths: ClientPaths = Object.assign(new ClientPaths(), {
    path: (_name: SiteName, name: string) => {
      const last = { listener: { name }, host: 'www', route: 'named', terminatesTls: true, pools: [] };
      return { visits: [{ last, earlier: [] }], lacksRoute: false, doubt: '' };
    },
    coverage: (_state: unknown, { name }: { name: string }) => ({ untilMs: broken.includes(name) ? 0 : Infinity }),
  });
  const sources = { state: new TestLog().state, paths, others: [], localVerdict: () => undefined };
  const report = nameReport(sources, { name: 'www', pool: null } as SiteName, ADDRESSES);
  expect([report.shortFamily, report.shortage !== '']).toEqual([family, broken.length > 0]);
});
