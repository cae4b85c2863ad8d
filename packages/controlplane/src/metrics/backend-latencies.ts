/** The Prometheus histograms of the response times of single backends. */
import type { ProxyStats } from '@flotilla/shared';
import { backendKey } from '../state-machine/index.ts';
import { type Family, histogramLines, type Labels, sample } from './exposition.ts';

/** Each histogram has 19 series. */
export const HISTOGRAMS_MAX_COUNT = 500;
const NAME = 'flotilla_backend_request_duration_seconds';
const OMITTED = 'flotilla_backend_histograms_omitted';

interface Histogram {
  readonly labels: Labels;
  readonly buckets: number[];
  count: number;
  sumSeconds: number;
}

export class BackendLatencies {
  /** A backend keeps its histogram until it is removed, because rates need continuous series. */
  readonly #exported = new Set<string>();

  /** `exists` takes `pool/id`. Free slots go to the backends with the most requests. */
  families(stats: readonly ProxyStats[], exists: (key: string) => boolean): Family[] {
    for (const key of this.#exported) if (!exists(key)) this.#exported.delete(key);
    const all = [...histograms(stats)].filter(([key]) => exists(key));
    const waiting = all.filter(([key]) => !this.#exported.has(key)).sort(([, a], [, b]) => b.count - a.count);
    for (const [key] of waiting.splice(0, HISTOGRAMS_MAX_COUNT - this.#exported.size)) this.#exported.add(key);
    const lines = all.flatMap(([key, { labels, buckets, sumSeconds }]) =>
      this.#exported.has(key) ? histogramLines(NAME, labels, buckets, sumSeconds) : [],
    );
    const help = 'Backends that have responded, but exceed the limit on duration histograms.';
    return [
      { name: NAME, type: 'histogram', help: 'Duration of HTTP requests, by the backend that was tried last.', lines },
      { name: OMITTED, type: 'gauge', help, lines: [sample(OMITTED, {}, waiting.length)] },
    ];
  }
}

function histograms(stats: readonly ProxyStats[]): Map<string, Histogram> {
  const sums = new Map<string, Histogram>();
  for (const [pool, backend, buckets, sumSeconds] of stats.flatMap(({ latencies }) => latencies)) {
    const create = (): Histogram => ({ labels: { pool, backend }, buckets: [], count: 0, sumSeconds: 0 });
    const sum = sums.getOrInsertComputed(backendKey(pool, backend), create);
    sum.sumSeconds += sumSeconds;
    buckets.forEach((count, at) => {
      sum.buckets[at] = (sum.buckets[at] ?? 0) + count;
      sum.count += count;
    });
  }
  return sums;
}
