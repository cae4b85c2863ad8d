/** Tests that one monitor supplies all metrics of the event loop's delay. */
import { waitFor } from '@flotilla/shared/testing';
import { Registry } from 'prom-client';
import { expect, it, onTestFinished } from 'vitest';
import { EventLoopDelay } from './event-loop.ts';

it("reports a pause under Flotilla's name and those of prom-client", async () => {
  const registry = new Registry();
  const loop = new EventLoopDelay(registry);
  onTestFinished(() => loop.close());
  const scrape = async (): Promise<(series: string) => number> => {
    loop.collect();
    const lines = (await registry.metrics()).split('\n');
    return (series) => Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length));
  };
  const empty = await scrape();
  for (const name of ['min', 'max', 'mean', 'stddev', 'p50', 'p90', 'p99'])
    expect(empty(`nodejs_eventloop_lag_${name}_seconds`), name).toBe(0);
  await waitFor('a delay', () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
    return loop.meanMs > 50;
  });
  const paused = await scrape();
  expect(paused('nodejs_eventloop_lag_max_seconds')).toBeGreaterThan(0);
  expect(paused('flotilla_event_loop_delay_seconds{quantile="1"}')).toBe(paused('nodejs_eventloop_lag_max_seconds'));
});
