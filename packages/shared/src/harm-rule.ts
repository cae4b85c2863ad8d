/**
 * The counts and times that deployments and guards have in common. The rule for responses is in `releases/worse.ts`.
 *
 * A backend that nodes avoid gets too few requests to raise the errors, so the duration of its avoidance counts instead.
 */
import type { ClusterCondition } from './api/index.ts';

export interface Counts {
  readonly requests: number;
  readonly errors: number;
}

/** The counts of a short period that ended at `atMs`. */
export interface Bin extends Counts {
  readonly atMs: number;
}

export const ERRORS_MIN_COUNT = 8;
/** Fewer errors than this are no sign of a trend. */
export const TREND_MIN_COUNT = 3;
/** A verdict of `healthy` needs this many requests. */
export const EVIDENCE_MIN_COUNT = 20;
/** An outage, in which this share of the requests fails from the start, is harm after a short time. */
export const OUTAGE_RATIO = 0.5;
export const OUTAGE_MS = 2_200;
/** Any other rise must last this long. */
export const RISE_MS = 20_000;
/** The shortest time that shows whether a rise still lasts. */
export const LATEST_MS = 5_000;

export const NO_COUNTS: Counts = { requests: 0, errors: 0 };

export const sum = (a: Counts, b: Counts): Counts => ({
  requests: a.requests + b.requests,
  errors: a.errors + b.errors,
});
export const ratioOf = ({ requests, errors }: Counts): number => (requests === 0 ? 0 : errors / requests);

type NodeConditions = ClusterCondition['nodes'];

export interface Avoidance {
  readonly backend: string;
  readonly reason: NonNullable<NodeConditions[number]['avoided']>;
  /** False while it may still end by itself, as after a start with cold caches. */
  readonly isHarm: boolean;
  readonly text: string;
}

const AVOIDED_BECAUSE = { errors: 'it fails more requests', slow: 'it responds more slowly' } as const;

/** Tracks since when backends are avoided. A recovery that lasts less than `LATEST_MS` does not count. */
export class Avoidances {
  readonly #periods = new Map<string, { readonly sinceMs: number; lastMs: number }>();
  #current: Avoidance[] = [];

  /** The avoidances in the latest sample. */
  get current(): readonly Avoidance[] {
    return this.#current;
  }

  /** Takes what the nodes report now, by backend. */
  add(conditions: ReadonlyMap<string, NodeConditions>, nowMs: number): void {
    this.#current = [...conditions].flatMap(([backend, nodes]) =>
      [...Map.groupBy(nodes, ({ avoided }) => avoided)].flatMap(([reason, group]) => {
        if (reason === null) return [];
        const period = this.#periods.getOrInsert(backend, { sinceMs: nowMs, lastMs: nowMs });
        period.lastMs = nowMs;
        const forMs = nowMs - period.sinceMs;
        // With few requests, a backend stays avoided long after it has recovered, so a late trial must have been bad too.
        const isStillBad = group.some(({ badAgoMs }) => badAgoMs !== null && forMs - badAgoMs >= RISE_MS / 2);
        const nodesText = group.length === 1 ? group[0]?.node : `${group.length} nodes`;
        const text = `${backend} has been avoided by ${nodesText} for ${Math.round(forMs / 1_000)} s, because ${AVOIDED_BECAUSE[reason]} than its peers`;
        return { backend, reason, isHarm: forMs >= RISE_MS && isStillBad, text };
      }),
    );
    for (const [backend, { lastMs }] of this.#periods) if (nowMs - lastMs >= LATEST_MS) this.#periods.delete(backend);
  }
}
