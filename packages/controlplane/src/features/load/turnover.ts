/**
 * Measures how fast the load of a pool changes on this node. Balancers that act on outdated counts all choose the same
 * backend, which is worse than using no counts of others at all (Mitzenmacher, "How useful is old information?").
 */

const AVERAGE_MS = 1_000;
/** A count is outdated after this part of the mean duration of a request. */
const DURATION_RATIO = 0.5;
/** A count is also outdated once the other nodes have sent this many further requests to the average backend. */
const UNSEEN_REQUESTS_COUNT = 0.5;

export interface LoadSample {
  readonly open: number;
  /** The requests that began plus those that ended in `periodMs`. */
  readonly changes: number;
  readonly periodMs: number;
  readonly nowMs: number;
}

export class Turnover {
  #open = 0;
  #sampledMs = 0;
  /** These three are sums that decay exponentially. */
  #openMs = 0;
  #begun = 0;
  #ended = 0;

  add({ open, changes, periodMs, nowMs }: LoadSample): void {
    const keep = Math.exp((this.#sampledMs - nowMs) / AVERAGE_MS);
    const begun = Math.min(changes, Math.max(0, (changes + open - this.#open) / 2));
    this.#openMs = this.#openMs * keep + open * periodMs;
    this.#begun = this.#begun * keep + begun;
    this.#ended = this.#ended * keep + changes - begun;
    this.#open = open;
    this.#sampledMs = nowMs;
  }

  get changesPerMs(): number {
    return (this.#begun + this.#ended) / AVERAGE_MS;
  }

  /** Little's law gives the mean duration without timing any request. */
  get durationMs(): number {
    return this.#ended === 0 ? Infinity : this.#openMs / this.#ended;
  }

  /** The age up to which the counts improve the choices of peers, assuming that each has the traffic of this node. */
  usefulForMs(backendsCount: number, peersCount: number): number {
    const betweenRequestsMs = (AVERAGE_MS * backendsCount) / (this.#begun * peersCount);
    return Math.min(DURATION_RATIO * this.durationMs, UNSEEN_REQUESTS_COUNT * betweenRequestsMs);
  }
}
