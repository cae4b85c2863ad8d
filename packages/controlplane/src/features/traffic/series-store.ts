/**
 * The last quarter of an hour of this node in memory, one frame per step. A frame has only backends with traffic, so that an idle
 * node costs next to nothing and a busy one at most what limits.ts says.
 */
import type { NodeSeries } from '@flotilla/shared';
import { seriesRankedMax, seriesStepsCount } from '../../limits.ts';
import { Load, packedEnd, packedTraffic } from '../../metrics/load.ts';
import { type Frame, REST_KEY } from './series-intake.ts';

/** What a node says of one step: packed figures (load.ts), 0 where nothing happened, null where it does not know. */
export type Step = readonly number[] | 0 | null;

/** Which backends are meant: one, those of a pool, or all. */
export interface SeriesScope {
  readonly pool?: string | undefined;
  readonly backend?: string | undefined;
}

export interface SeriesQuestion extends SeriesScope {
  /** The newest so many steps, at least one. */
  readonly steps: number;
  /** Backends to be shown by name, as `pool/backend`. */
  readonly shown: readonly string[];
}

export class SeriesStore {
  /** Null: a step that this node missed. The last one is `#newest`. */
  readonly #frames: (Frame | null)[] = [];
  #newest = 0;

  /** A clock that was set back takes the past along: frames stay in order. */
  add(step: number, frame: Frame | null): void {
    const missed = this.#frames.length === 0 ? 0 : Math.min(step - this.#newest - 1, seriesStepsCount);
    for (let at = 0; at < missed; at++) this.#frames.push(null);
    this.#frames.push(frame);
    this.#frames.splice(0, this.#frames.length - seriesStepsCount);
    this.#newest = step;
  }

  read({ steps, shown, ...scope }: SeriesQuestion): NodeSeries {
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
      // Of several backends some may be down.
      sum.isDown = rest.isDown = false;
      total.push(isWhole ? frame.total : stepOf(sum));
      others.push(stepOf(rest));
      for (const [key, load] of loads) rows[key]?.push(stepOf(load));
    }
    return { newest: this.#newest, total, rows, others };
  }

  /** Backends with the most traffic of the whole time, and how much that was. */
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
    return [...traffic].sort(([, a], [, b]) => b - a).slice(0, seriesRankedMax);
  }
}

const stepOf = (load: Load): Step => (load.isIdle ? 0 : load.packed());

/** Requests for which there was no backend have a row, too. */
const isBackend = (key: string): boolean => !key.endsWith('/');

function inScope(key: string, { pool, backend }: SeriesScope): boolean {
  if (pool === undefined) return true;
  return backend === undefined ? key.startsWith(`${pool}/`) : key === `${pool}/${backend}`;
}
