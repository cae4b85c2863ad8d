// @ts-check
/**
 * Polls this node for the state of the cluster. Slow endpoints are polled less often, so that each takes at most a
 * tenth of the node's time.
 */
import { ApiError, getCached } from './api.js';

const ROUND_MS = 1000;
/** Poll interval of a hidden tab, in which only the page title is visible. */
const HIDDEN_ROUND_MS = 10_000;
const REST_RATIO = 10;
/** In clusters with more nodes than this, only failing health observations are fetched. */
const NODES_SHOWN_COUNT = 8;
const local = 'consistency=local';

/** @typedef {Record<string, any>} Data the latest response of each source that has loaded */
/**
 * @typedef {object} Source
 * @property {(data: Data) => string} path
 * @property {number} everyMs
 * @property {string[]} [only] poll only while one of these pages is open
 * @property {boolean} [configured] poll only when the configuration revision has changed
 */

/** @type {Record<string, Source>} */
const SOURCES = {
  status: { path: () => '/v1/status', everyMs: 0 },
  members: { path: () => `/v1/members?${local}`, everyMs: 0 },
  health: {
    path: ({ members }) =>
      `/v1/health?${local}${(members?.items.length ?? 0) > NODES_SHOWN_COUNT ? '&observers=failing' : ''}`,
    everyMs: 0,
  },
  events: { path: () => `/v1/events?${local}&limit=200`, everyMs: 0 },
  steering: { path: () => `/v1/steering?${local}`, everyMs: 0 },
  discoveries: { path: () => `/v1/discoveries?${local}`, everyMs: 2000, only: ['backends'] },
  pools: { path: () => `/v1/pools?${local}`, everyMs: 0, only: ['backends', 'sessions'], configured: true },
  load: { path: () => '/v1/load', everyMs: 2000, only: ['backends'] },
};

export class Feed {
  /** Each value keeps its identity until the response changes. @type {Data} */
  data = {};
  /** When this node last responded, or null if it never has. @type {Date | null} */
  respondedAt = null;
  /** Name of the current page. */
  page = '';
  /** The earliest time of the next poll, by source. @type {Record<string, number>} */
  #dueMs = {};
  /** The last response and its ETag, by source. @type {Record<string, import('./api.js').CachedResponse>} */
  #responses = {};
  /** @type {(failure: ApiError | null) => void} */
  #onRound;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #busy = false;
  #again = false;

  /** @param {(failure: ApiError | null) => void} onRound called after each polling round, with its error if any */
  constructor(onRound) {
    this.#onRound = onRound;
    document.addEventListener('visibilitychange', () => {
      if (!document.hidden) this.refresh();
    });
  }

  /** Polls all sources now, for example after a change or when the tab becomes visible. */
  refresh() {
    this.#dueMs = {};
    if (this.#busy) this.#again = true;
    else void this.#round();
  }

  async #round() {
    clearTimeout(this.#timer);
    this.#busy = true;
    const now = performance.now();
    // Load the status alone first, so that a wrong token is sent only once. Then load the members, because other
    // queries depend on their number.
    const first = ['status', 'members'].find((name) => this.data[name] === undefined);
    const due = Object.entries(SOURCES).filter(([name, source]) =>
      first === undefined ? this.#isDue(name, source, now) : name === first,
    );
    const results = await Promise.all(due.map(([name, source]) => this.#poll(name, source)));
    this.#busy = false;
    const errors = results.filter((result) => result !== null);
    // An unreachable node or a rejected token takes precedence over other errors.
    const failure = errors.find(({ status }) => status === 0 || status === 401) ?? errors[0] ?? null;
    if (failure?.status !== 0) this.respondedAt = new Date();
    const isBeginning = first !== undefined && failure === null;
    if (!isBeginning) this.#onRound(failure);
    // Do not retry a rejected token, because repeated failures get this client address blocked.
    if (failure?.status === 401 || failure?.status === 429) return;
    if (this.#again || isBeginning) {
      // Responses that were in flight during a change may be stale, so poll everything again.
      if (this.#again) this.#dueMs = {};
      this.#again = false;
      void this.#round();
    } else this.#timer = setTimeout(() => void this.#round(), document.hidden ? HIDDEN_ROUND_MS : ROUND_MS);
  }

  /** @param {string} name @param {Source} source @param {number} now */
  #isDue(name, { only, configured = false }, now) {
    if (only !== undefined && !only.includes(this.page)) return false;
    const dueMs = this.#dueMs[name];
    if (dueMs === undefined) return true;
    return dueMs <= now && !(configured && this.data[name]?.revision === this.data['status'].revision);
  }

  /** @param {string} name @param {Source} source @returns {Promise<ApiError | null>} */
  async #poll(name, { path, everyMs }) {
    const since = performance.now();
    try {
      const result = await getCached(path(this.data), this.#responses[name]);
      this.#responses[name] = result;
      this.data[name] = result.data;
      return null;
    } catch (error) {
      if (error instanceof ApiError) return error;
      throw error;
    } finally {
      const took = performance.now() - since;
      this.#dueMs[name] = since + Math.max(everyMs, took * REST_RATIO, ROUND_MS / 2);
    }
  }
}
