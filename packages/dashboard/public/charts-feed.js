// @ts-check
/** Polls for new chart data while the page is visible. */
import { request } from './api.js';
import { NAMED_COUNT, Traffic } from './charts-data.js';

const POLL_MS = 5000;
/** Number of polls between checks for whether other backends have become busier. */
const RANKED_POLLS = 12;

/** @typedef {{ node?: string | undefined, backend?: string | undefined }} Scope `backend` is `pool/id` */

export class ChartsFeed {
  traffic = new Traffic();
  /** @type {Scope} */
  scope = {};
  #polls = 0;
  /** Incremented for each poll, so that responses to earlier polls are ignored. */
  #round = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #onVisible = () => this.poll();

  /** @param {(problem: string) => void} onChange called after each poll with an error message, or '' on success */
  constructor(onChange) {
    this.onChange = onChange;
    document.addEventListener('visibilitychange', this.#onVisible);
  }

  /** @param {Scope} scope */
  select(scope) {
    this.scope = scope;
    this.#restart();
    this.poll();
  }

  poll() {
    clearTimeout(this.#timer);
    this.#round++;
    if (document.visibilityState === 'visible') void this.#fetch(this.#round);
  }

  close() {
    this.#round++;
    clearTimeout(this.#timer);
    document.removeEventListener('visibilitychange', this.#onVisible);
  }

  #restart() {
    this.traffic = new Traffic();
    this.#polls = 0;
  }

  /** @param {number} round */
  async #fetch(round) {
    let problem = '';
    try {
      const isFull = this.traffic.backends.size >= NAMED_COUNT;
      if (isFull && ++this.#polls % RANKED_POLLS === 0) {
        const { backends } = await this.#request(false);
        if (round !== this.#round) return;
        if (this.traffic.isSurpassedBy(backends)) this.#restart();
      }
      const response = await this.#request(true);
      if (round !== this.#round) return;
      const isMissing = !isFull && this.traffic.backends.size > 0 && response.others !== null;
      // A new backend has traffic. Reload everything to get its history too.
      if (isMissing) this.#restart();
      else this.traffic.add(response);
      if (isMissing) return this.poll();
    } catch (error) {
      if (round !== this.#round) return;
      problem = error instanceof Error ? error.message : 'failed';
    }
    this.onChange(problem);
    this.#timer = setTimeout(() => this.poll(), POLL_MS);
  }

  /** @param {boolean} isSame whether to request only the backends that are already shown */
  #request(isSame) {
    const { node, backend } = this.scope;
    const { lastMs, backends } = this.traffic;
    const [pool, id] = backend?.split('/') ?? [];
    const show = backend === undefined && isSame ? [...backends.keys()] : [];
    const query = { node, since: lastMs > 0 ? lastMs : undefined, pool, backend: id, show };
    return request('GET /v1/series', { query });
  }
}
