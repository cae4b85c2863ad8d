/** The Prometheus histograms of the response times of single backends. */
import type { ProxyStats } from '@flotilla/shared';
import { backendKey } from '../state-machine/index.ts';
import { type Family, histogramLines, sumHistograms } from './exposition.ts';
import { gauge } from './node-families.ts';

/** Each histogram has 19 series. */
export const HISTOGRAMS_MAX_COUNT = 500;
const NAME = 'flotilla_backend_request_duration_seconds';

export class BackendLatencies {
  /** A backend keeps its histogram until it is removed, because rates need continuous series. */
  readonly #exported = new Set<string>();

  /** `exists` takes `pool/id`. Free slots go to the backends with the most requests. */
  families(stats: readonly ProxyStats[], exists: (key: string) => boolean): Family[] {
    for (const key of this.#exported) if (!exists(key)) this.#exported.delete(key);
    const all = sumHistograms(stats.flatMap(({ latencies }) => latencies)).flatMap(([pool, backend, buckets, sum]) => {
      const key = backendKey(pool, backend);
      const count = buckets.reduce((total, each) => total + each, 0);
      return exists(key) ? { key, count, labels: { pool, backend }, buckets, sum } : [];
    });
    const waiting = all.filter(({ key }) => !this.#exported.has(key)).sort((a, b) => b.count - a.count);
    for (const { key } of waiting.splice(0, HISTOGRAMS_MAX_COUNT - this.#exported.size)) this.#exported.add(key);
    const lines = all.flatMap(({ key, labels, buckets, sum }) =>
      this.#exported.has(key) ? histogramLines(NAME, labels, buckets, sum) : [],
    );
    const help = 'Backends that have responded, but exceed the limit on duration histograms.';
    return [
      { name: NAME, type: 'histogram', help: 'Duration of HTTP requests, by the backend that was tried last.', lines },
      gauge('backend_histograms_omitted', help, waiting.length),
    ];
  }
}
