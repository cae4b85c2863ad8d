/** Tests the sums and the limit of the histograms of backends. */
import { expect, it } from 'vitest';
import { NO_STATS } from '../testing/proxy-thread.ts';
import { BackendLatencies, HISTOGRAMS_MAX_COUNT } from './backend-latencies.ts';
import { render } from './exposition.ts';

it('exports the busiest backends up to the limit, and frees a slot only when a backend is removed', () => {
  const histograms = new BackendLatencies();
  const scrape = (lateCount: number, removed = ''): string => {
    const others = Array.from({ length: HISTOGRAMS_MAX_COUNT }, (_, at) => ['api', `b${at}`, [2, 3], 0.25] as const);
    const thread = { ...NO_STATS, latencies: [['api', 'late', [lateCount], 1] as const, ...others] };
    return render(histograms.families([thread, thread], (key) => key !== removed));
  };
  const first = scrape(1);
  expect(first).toContain('_bucket{pool="api",backend="b0",le="0.001"} 10\n');
  expect(first).toContain('_sum{pool="api",backend="b0"} 0.5\n');
  expect(first).toContain('_omitted 1\n');
  expect(first).not.toContain('"late"');
  expect(scrape(100)).toBe(first);
  const last = scrape(100, 'api/b0');
  expect(last).toContain('_count{pool="api",backend="late"} 200\n');
  expect(last).not.toContain('"b0"');
});
