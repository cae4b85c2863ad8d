/** Tests which gaps a site leaves out of its report. */
import { expect, it } from 'vitest';
import { GapFilter } from './gaps.ts';
import type { SiteReport } from './message.ts';

const [ONE, TWO] = ['10.1.0.1', '10.1.0.2'];
const GAP_MS = 6_000;
const names: SiteReport['names'] = { www: { shortage: '', addresses: [ONE, TWO], checkPort: null } };

it.each([
  ['no ready node', { readyNodes: 0 }, 0, true],
  ['the loss of all addresses', { withdrawn: [ONE, TWO] }, 0, true],
  ['the loss of one of two addresses', { withdrawn: [ONE] }, 0, false],
  ['the drain of the last node', { readyNodes: 0 }, 1, false],
])('reports %s late only if it may be a short gap', (_event, change, leavingCount, isLate) => {
  const healthy = { readyNodes: 2, withdrawn: [] as readonly string[], names } as SiteReport;
  const changed = { ...healthy, ...change };
  const filter = new GapFilter();
  for (const startMs of [0, 2 * GAP_MS]) {
    expect(filter.apply(healthy, 0, startMs, GAP_MS)).toEqual(healthy);
    expect(filter.apply(changed, leavingCount, startMs, GAP_MS)).toEqual(isLate ? healthy : changed);
    expect(filter.apply(changed, leavingCount, startMs + GAP_MS, GAP_MS)).toEqual(changed);
  }
});
