/**
 * A cheap duration histogram for values that are measured on every write and health check. prom-client's histogram
 * looks up its labels on each observation.
 */
import { type Family, type Labels, sample } from './exposition.ts';

export interface DurationHistogramOptions {
  readonly name: string;
  readonly help: string;
  /** Upper bounds in seconds, in ascending order. */
  readonly buckets: readonly number[];
}

export class DurationHistogram {
  readonly #options: DurationHistogramOptions;
  /** Non-cumulative count per bucket. The last element counts values above the highest bound. */
  readonly #counts: Float64Array;
  #sumSeconds = 0;

  constructor(options: DurationHistogramOptions) {
    this.#options = options;
    this.#counts = new Float64Array(options.buckets.length + 1);
  }

  observe(seconds: number): void {
    const { buckets } = this.#options;
    let at = 0;
    while (at < buckets.length && seconds > (buckets[at] as number)) at += 1;
    this.#counts[at] = (this.#counts[at] as number) + 1;
    this.#sumSeconds += seconds;
  }

  family(): Family {
    const { name, help } = this.#options;
    return { name, help, type: 'histogram', lines: this.lines({}) };
  }

  lines(labels: Labels): string[] {
    const { name, buckets } = this.#options;
    const lines: string[] = [];
    let count = 0;
    for (const [at, added] of this.#counts.entries()) {
      count += added;
      const le = at < buckets.length ? String(buckets[at]) : '+Inf';
      lines.push(sample(`${name}_bucket`, { le, ...labels }, count));
    }
    lines.push(sample(`${name}_sum`, labels, this.#sumSeconds), sample(`${name}_count`, labels, count));
    return lines;
  }
}
