/**
 * Keeps this node's traffic of the last 15 minutes in memory, one frame per step. A frame holds only backends with
 * traffic, so an idle node uses almost no memory. The upper bound is set in limits.ts.
 */
import type { NodeSeries } from '@flotilla/shared';
import { Load, packedEnd, packedTraffic } from '../../metrics/load.ts';
import { SERIES_RANKED_MAX, SERIES_STEPS_COUNT } from './limits.ts';
import { type Frame, REST_KEY } from './series-intake.ts';

/** A node's value for one step: packed figures (see load.ts), 0 if it was idle, or null if unknown. */
export type Step = readonly number[] | 0 | null;

/** Selects one backend, the backends of a pool, or all backends. */
export interface SeriesScope {
  readonly pool?: string | undefined;
  readonly backend?: string | undefined;
}

export interface SeriesSelection extends SeriesScope {
  /** The number of most recent steps to return, at least one. */
  readonly steps: number;
  /** The backends to list individually, as `pool/backend`. */
  readonly shown: readonly string[];
}

export class SeriesStore {
  /** The frames, ending with step `#newest`. Null marks a step that was missed. */
  readonly #frames: (Frame | null)[] = [];
  #newest = 0;

  /** Appends a frame. If the clock was set back, the history shifts with it, so that frames stay in order. */
  add(step: number, frame: Frame | null): void {
    const missed = this.#frames.length === 0 ? 0 : Math.min(step - this.#newest - 1, SERIES_STEPS_COUNT);
    for (let at = 0; at < missed; at++) this.#frames.push(null);
    this.#frames.push(frame);
    this.#frames.splice(0, this.#frames.length - SERIES_STEPS_COUNT);
    this.#newest = step;
  }

  read({ steps, shown, ...scope }: SeriesSelection): NodeSeries {
    const isWhole = scope.pool === undefined;
    const rows = Object.fromEntries(shown.map((key) => [key, [] as Step[]]));
    const total: Step[] = [];
    const others: Step[] = [];
    for (const frame of this.#frames.slice(-steps)) {
      if (frame === null) {
        for (const list of [total, others, ...Object.values(rows)]) list.push(null);
        continue;
      }
      const loads = new Map(shown.map((key) => [key, new Load()]));
      const sum = new Load();
      const rest = new Load();
      let at = 0;
      for (const key of frame.keys) {
        if (inScope(key, scope)) {
          if (!isWhole) sum.add(frame.rows, at);
          if (isBackend(key)) (loads.get(key) ?? rest).add(frame.rows, at);
        }
        at = packedEnd(frame.rows, at);
      }
      // A sum is never marked as down, even if some of its backends are.
      sum.isDown = rest.isDown = false;
      total.push(isWhole ? frame.total : stepOf(sum));
      others.push(stepOf(rest));
      for (const [key, load] of loads) rows[key]?.push(stepOf(load));
    }
    return { newest: this.#newest, total, rows, others };
  }

  /** Returns the busiest backends over all stored frames, with their traffic. */
  ranking(scope: SeriesScope): (readonly [key: string, traffic: number])[] {
    const traffic = new Map<string, number>();
    for (const frame of this.#frames) {
      if (frame === null) continue;
      let at = 0;
      for (const key of frame.keys) {
        if (isBackend(key) && key !== REST_KEY && inScope(key, scope))
          traffic.set(key, (traffic.get(key) ?? 0) + packedTraffic(frame.rows, at));
        at = packedEnd(frame.rows, at);
      }
    }
    return [...traffic].sort(([, a], [, b]) => b - a).slice(0, SERIES_RANKED_MAX);
  }
}

const stepOf = (load: Load): Step => (load.isIdle ? 0 : load.packed());

/** Returns false for the rows of requests that reached no backend. */
const isBackend = (key: string): boolean => !key.endsWith('/');

function inScope(key: string, { pool, backend }: SeriesScope): boolean {
  if (pool === undefined) return true;
  return backend === undefined ? key.startsWith(`${pool}/`) : key === `${pool}/${backend}`;
}
