// @ts-check
/** The data model of the charts: joins consecutive responses of `GET /v1/series` and selects the lines to show. */

/** @import { TrafficFigures, TrafficSeries } from '@flotilla/shared/api' */

/** Maximum number of individual lines, limited by how many colors can be told apart. */
export const NAMED_COUNT = 7;
const STEPS_COUNT = 180;
/** Minimum number of steps on the time axis, so that the first few samples are not stretched across the chart. */
const SHOWN_STEPS_COUNT = 24;
const FIGURES = /** @type {const} */ (['requests', 'errors', 'connections', 'p50Ms', 'p99Ms', 'share']);
/** The figures that can be summed, which excludes percentiles. */
const SUMMED = /** @type {const} */ (['requests', 'errors', 'connections', 'share']);
/** Hysteresis: a visible line is replaced only by one with this many times its traffic. */
const STAYS_RATIO = 1.5;

/** @typedef {(number | null)[]} Column one value per step, or null if unknown */
/** @typedef {Record<typeof FIGURES[number], Column>} Figures */
/** @typedef {Figures & { key: string, label: string, error: string | null }} Line */
/**
 * The new samples of one line.
 * @typedef {TrafficFigures & { key: string, label: string, share?: Readonly<Column>, error?: string | null }} Update
 */

/** @param {number} count @returns {Column} */
const unknown = (count) => Array.from({ length: count }, () => null);

/** @param {Readonly<Column>} column */
const sum = (column) => column.reduce((/** @type {number} */ total, value) => total + (value ?? 0), 0);

/** @param {Pick<TrafficFigures, 'requests' | 'connections'>} line */
const trafficOf = ({ requests, connections }) => sum(requests) + sum(connections);

export class Traffic {
  stepMs = 5000;
  /** Time of the newest sample, or 0 if there is none yet. */
  lastMs = 0;
  /** Sample times, in seconds since the Unix epoch. @type {number[]} */
  times = [];
  /** @type {Map<string, Line>} */
  total = new Map();
  /** @type {Map<string, Line>} */
  nodes = new Map();
  /** @type {Map<string, Line>} */
  backends = new Map();
  /** The sum of all unlisted backends, if there are any. @type {Map<string, Line>} */
  others = new Map();

  /**
   * Appends a response that continues the previous one. Otherwise replaces all data.
   * @param {TrafficSeries} response
   */
  add(response) {
    const { stepMs, firstMs, lastMs, total, nodes, backends, others } = response;
    const count = total.requests.length;
    if (count === 0) return;
    const isNext = firstMs === this.lastMs + this.stepMs && stepMs === this.stepMs;
    const before = isNext ? this.times.length : 0;
    /** @param {Map<string, Line>} known @param {Update[]} fresh */
    const join = (known, fresh) => {
      const found = new Map(fresh.map((item) => [item.key, item]));
      /** @type {Map<string, Line>} */
      const joined = new Map();
      for (const key of new Set([...(isNext ? known.keys() : []), ...found.keys()])) {
        const [old, now] = [isNext ? known.get(key) : undefined, found.get(key)];
        /** @param {typeof FIGURES[number]} name @returns {[string, Column]} */
        const figure = (name) => [
          name,
          [...(old?.[name] ?? unknown(before)), ...(now?.[name] ?? unknown(count))].slice(-STEPS_COUNT),
        ];
        const figures = /** @type {Figures} */ (Object.fromEntries(FIGURES.map(figure)));
        const { label, error = null } = now ?? { label: old?.label ?? key, error: 'gone' };
        if (now !== undefined || figures.requests.some((value) => value !== null))
          joined.set(key, { ...figures, key, label, error });
      }
      return joined;
    };
    this.total = join(this.total, [{ ...total, key: 'total', label: 'total' }]);
    this.nodes = join(
      this.nodes,
      nodes.map((item) => ({ ...item, key: item.id, label: item.id })),
    );
    this.backends = join(this.backends, backends.map(named));
    this.others = join(this.others, others === null ? [] : [{ ...others, key: 'others', label: 'others' }]);
    const times = Array.from({ length: count }, (_, at) => (firstMs + at * stepMs) / 1000);
    this.times = [...(isNext ? this.times : []), ...times].slice(-STEPS_COUNT);
    this.stepMs = stepMs;
    this.lastMs = lastMs;
  }

  /** Index of the first sample to show. Skips the empty period before a new cluster had any data. */
  get from() {
    const [total] = this.total.values();
    const known = total?.requests.findIndex((value) => value !== null) ?? -1;
    return Math.max(0, Math.min(known < 0 ? this.times.length : known, this.times.length - SHOWN_STEPS_COUNT));
  }

  /**
   * Returns true if a backend that is not shown has clearly more traffic than one that is.
   * @param {TrafficSeries['backends']} backends
   */
  isSurpassedBy(backends) {
    const shown = [...this.backends.values()].map(({ requests, connections }) => ({
      requests: requests.slice(-1),
      connections: connections.slice(-1),
    }));
    const least = Math.min(...shown.map(trafficOf));
    return backends.map(named).some((item) => !this.backends.has(item.key) && trafficOf(item) > least * STAYS_RATIO);
  }
}

/** Adds `pool/backend` as the key and label of a series. @param {TrafficSeries['backends'][number]} item */
const named = (item) => ({ ...item, key: `${item.pool}/${item.backend}`, label: `${item.pool}/${item.backend}` });

/**
 * Returns the busiest lines, sorted by name, and the sum of the remaining ones.
 * @param {Map<string, Line>} lines @param {ReadonlySet<string>} shown keys of the visible lines
 * @returns {{ named: Line[], rest: Line | null }}
 */
export function busiest(lines, shown) {
  /** @param {Line} line */
  const rank = (line) => (trafficOf(line) + 1) * (shown.has(line.key) ? STAYS_RATIO : 1);
  const sorted = [...lines.values()].sort((a, b) => rank(b) - rank(a));
  const first = sorted.slice(0, NAMED_COUNT);
  first.sort((a, b) => a.label.localeCompare(b.label, 'en', { numeric: true }));
  const others = sorted.slice(NAMED_COUNT);
  return { named: first, rest: others.length === 0 ? null : added(others) };
}

/** @param {Line[]} lines @returns {Line} */
function added(lines) {
  const count = lines[0]?.requests.length ?? 0;
  /** @param {typeof SUMMED[number]} name @returns {[string, Column]} */
  const figure = (name) => [
    name,
    unknown(count).map((_, at) => {
      const values = lines.map((line) => line[name][at] ?? null).filter((value) => value !== null);
      return values.length === 0 ? null : sum(values);
    }),
  ];
  const figures = /** @type {Figures} */ (Object.fromEntries(SUMMED.map(figure)));
  const label = `${lines.length} others`;
  return { ...figures, p50Ms: unknown(count), p99Ms: unknown(count), key: 'others', label, error: null };
}

/** Assigns each line a color that stays the same while the line is visible. */
export class Colors {
  /** @type {Map<string, number>} */
  #taken = new Map();

  /** @param {readonly string[]} keys keys of all visible lines */
  keep(keys) {
    for (const key of this.#taken.keys()) if (!keys.includes(key)) this.#taken.delete(key);
    for (const key of keys) {
      if (this.#taken.has(key)) continue;
      const used = new Set(this.#taken.values());
      this.#taken.set(key, Array.from({ length: NAMED_COUNT }, (_, at) => at + 1).find((item) => !used.has(item)) ?? 0);
    }
  }

  /** Returns the color slot: 1 to 7, or 0 for "others". @param {string} key */
  of(key) {
    return this.#taken.get(key) ?? 0;
  }

  get keys() {
    return new Set(this.#taken.keys());
  }
}
