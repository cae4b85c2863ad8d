/** Measures the delay of this thread's event loop, and reports it under Flotilla's name and those of prom-client. */
import { createHistogram, type Histogram } from 'node:perf_hooks';
import { alignedInterval } from '@flotilla/shared/runtime';
import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';

/** A sample may miss this much of a pause. Samples use the shared timer, because more of them would each wake the thread. */
const RESOLUTION_MS = 250;
/** prom-client's own monitor cannot be turned off, and would wake the thread 100 times a second. */
const UNUSED_RESOLUTION_MS = 86_400_000;
const NS_PER_MS = 1e6;
const QUANTILES = [0.5, 0.99, 1];

/** The gauges `nodejs_eventloop_lag_*_seconds` of prom-client, with the sample that each reports. */
const STATISTICS: readonly (readonly [name: string, help: string, sampleNs: (histogram: Histogram) => number])[] = [
  ['min', 'The minimum recorded event loop delay.', ({ count, min }) => (count === 0 ? 0 : min)],
  ['max', 'The maximum recorded event loop delay.', ({ max }) => max],
  ['mean', 'The mean of the recorded event loop delays.', ({ mean }) => mean],
  ['p50', 'The 50th percentile of the recorded event loop delays.', (histogram) => histogram.percentile(50)],
  ['p90', 'The 90th percentile of the recorded event loop delays.', (histogram) => histogram.percentile(90)],
  ['p99', 'The 99th percentile of the recorded event loop delays.', (histogram) => histogram.percentile(99)],
];

export class EventLoopDelay {
  readonly #histogram = createHistogram();
  readonly #stopSampling: () => void;
  readonly #quantiles: Gauge;
  readonly #deviation: Gauge;
  readonly #statistics: readonly { readonly gauge: Gauge; readonly sampleNs: (histogram: Histogram) => number }[];

  /** Also registers the default metrics of Node.js. */
  constructor(registry: Registry) {
    collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: UNUSED_RESOLUTION_MS });
    const registers = [registry];
    const replaceGauge = (statistic: string, help: string): Gauge => {
      const name = `nodejs_eventloop_lag_${statistic}_seconds`;
      registry.removeSingleMetric(name);
      return new Gauge({ name, help, registers });
    };
    this.#statistics = STATISTICS.map(([name, help, sampleNs]) => ({ gauge: replaceGauge(name, help), sampleNs }));
    this.#deviation = replaceGauge('stddev', 'The standard deviation of the recorded event loop delays.');
    this.#quantiles = new Gauge({
      name: 'flotilla_event_loop_delay_seconds',
      help: "Delay of the control thread's event loop since the last scrape.",
      registers,
      labelNames: ['quantile'],
    });
    // The histogram accepts only positive integers.
    const record = (lateMs: number): void => this.#histogram.record(Math.floor(lateMs * NS_PER_MS) + 1);
    this.#stopSampling = alignedInterval(RESOLUTION_MS, record);
  }

  /** The mean since the last call of `collect`. */
  get meanMs(): number {
    return delayMs(this.#histogram.mean);
  }

  /** Sets the gauges for one scrape, and starts the next period. */
  collect(): void {
    const histogram = this.#histogram;
    for (const quantile of QUANTILES)
      this.#quantiles.set({ quantile: String(quantile) }, delayMs(histogram.percentile(quantile * 100)) / 1_000);
    for (const { gauge, sampleNs } of this.#statistics) gauge.set(delayMs(sampleNs(histogram)) / 1_000);
    this.#deviation.set(histogram.stddev / NS_PER_MS / 1_000 || 0);
    histogram.reset();
  }

  close(): void {
    this.#stopSampling();
  }
}

/** The mean of an empty histogram is NaN. */
function delayMs(sampleNs: number): number {
  return sampleNs / NS_PER_MS || 0;
}
