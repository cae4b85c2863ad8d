/**
 * Retains this node's latest samples, from which the traffic of about the last ten seconds is computed on demand.
 *
 * Samples are stored as they arrive, so this costs no CPU time unless a client requests the result.
 */
import type { NodeTraffic, RouteCounts } from '@flotilla/shared';
import { countTraffic, type ListenerLookup, type Totals } from './traffic-counts.ts';

const WINDOW_MS = 10_000;
/** If the proxy threads do not report for this long, the history is discarded. */
const RETAIN_MS = 30_000;

export interface Sample extends Totals {
  /** A value of `performance.now()`. */
  readonly atMs: number;
}

export class TrafficWindow {
  readonly #listener: ListenerLookup;
  /** Oldest first. */
  readonly #samples: Sample[] = [];
  #routes: (RouteCounts & { readonly atMs: number })[] = [];

  constructor(listener: ListenerLookup) {
    this.#listener = listener;
  }

  addSample(sample: Sample): void {
    this.#samples.push(sample);
    this.#prune(sample.atMs);
  }

  addRoutes(routes: RouteCounts, atMs: number): void {
    this.#routes.push({ ...routes, atMs });
    if (atMs - (this.#routes[0]?.atMs ?? atMs) > RETAIN_MS) this.#prune(atMs);
  }

  /**
   * Returns the traffic up to `current`. If that is null because a proxy thread did not respond, the window ends with the
   * latest sample instead. Returns null if there is no recent one.
   */
  async read(nowMs: number, current: Totals | null): Promise<NodeTraffic | null> {
    this.#prune(nowMs);
    const last = current === null ? this.#samples.at(-1) : { ...current, atMs: nowMs };
    if (last === undefined) return null;
    // The first totals are only a baseline: the proxy threads may have been counting since before this thread started.
    if (this.#samples.length === 0) this.#samples.push(last);
    const [first = last] = this.#samples;
    const routes = this.#routes.filter(({ atMs }) => atMs > first.atMs && atMs <= last.atMs);
    return {
      windowMs: Math.round(last.atMs - first.atMs),
      ...(await countTraffic({ first, last, routes }, this.#listener)),
    };
  }

  /** Drops everything before the sample whose age is closest to the length of the window. */
  #prune(nowMs: number): void {
    const samples = this.#samples;
    while (samples[0] !== undefined && nowMs - samples[0].atMs > RETAIN_MS) samples.shift();
    // Measured from the latest sample if that is overdue, so that the window does not shrink to nothing.
    const endMs = Math.min(nowMs, (samples.at(-1)?.atMs ?? nowMs) + WINDOW_MS / 2);
    const deviationMs = (sample: Sample | undefined): number =>
      Math.abs(endMs - WINDOW_MS - (sample?.atMs ?? Infinity));
    while (deviationMs(samples[1]) < deviationMs(samples[0])) samples.shift();
    const startMs = samples[0]?.atMs ?? nowMs;
    this.#routes = this.#routes.filter(({ atMs }) => atMs > startMs);
  }
}
