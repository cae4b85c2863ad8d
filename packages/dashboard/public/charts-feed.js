// @ts-check
/** Polls for new chart data while the page is visible. */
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

  /**
   * @param {(path: string) => Promise<any>} get
   * @param {(problem: string) => void} onChange called after each poll with an error message, or '' on success
   */
  constructor(get, onChange) {
    this.get = get;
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
        const { backends } = await this.get(this.#path(false));
        if (round !== this.#round) return;
        if (this.traffic.isSurpassedBy(backends)) this.#restart();
      }
      const response = await this.get(this.#path(true));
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
  #path(isSame) {
    const { node, backend } = this.scope;
    const { lastMs, backends } = this.traffic;
    const parameters = new URLSearchParams();
    if (node !== undefined) parameters.set('node', node);
    if (lastMs > 0) parameters.set('since', String(lastMs));
    if (backend !== undefined) {
      const [pool = '', id = ''] = backend.split('/');
      parameters.set('pool', pool);
      parameters.set('backend', id);
    } else if (isSame) for (const key of backends.keys()) parameters.append('show', key);
    return `/v1/series?${parameters}`;
  }
}
