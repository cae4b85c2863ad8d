/** Merges the series of several nodes: sums their figures per step and computes percentiles from the sums. */
import type { NodeSeries, TrafficFigures, TrafficSeries } from '@flotilla/shared';
import { SERIES_STEP_MS } from '../../limits.ts';
import { isPacked, Load } from '../../metrics/load.ts';
import type { Step } from './series-store.ts';

/** The range of steps that a response covers. */
export interface Span {
  /** The number of the newest step, counted from the Unix epoch. */
  readonly newest: number;
  readonly count: number;
}

/** One value per step. Null means that the value is unknown or does not apply. */
type Column = readonly (number | null)[];

/** Looks up a node's value by step number. */
type Track = (step: number) => Step;

/** The data available for one node. */
export interface Source {
  readonly id: string;
  /** The reason why the node's series is missing, or null if it was received. */
  readonly error: string | null;
  readonly series: NodeSeries | null;
  /** The totals that the node reported earlier. Null if the query selects a pool or backend. */
  readonly remembered: NodeSeries | null;
}

const EMPTY_TRACK: Track = () => null;

/** Builds the response. `shown` lists the backends to show individually, as `pool/backend`. */
export function seriesView(sources: readonly Source[], shown: readonly string[], span: Span): TrafficSeries {
  const { newest, count } = span;
  const tracks = (stepsOf: (series: NodeSeries) => readonly Step[] | undefined): Track[] =>
    sources.map(({ series }) => (series === null ? EMPTY_TRACK : trackOf(stepsOf(series) ?? [], series.newest, span)));
  const now = tracks(({ total }) => total);
  const totals = sources.map(({ remembered }, at): Track => {
    const before = remembered === null ? EMPTY_TRACK : trackOf(remembered.total, remembered.newest, span);
    return (step) => now[at]?.(step) ?? before(step);
  });
  const total = sumOf(totals, span);
  const rows = shown.map((key) =>
    sumOf(
      tracks((series) => series.rows[key]),
      span,
    ),
  );
  const others = sumOf(
    tracks((series) => series.others),
    span,
  );
  const served = [...rows, others].reduce(joined, []);
  return {
    stepMs: SERIES_STEP_MS,
    firstMs: (newest - count + 1) * SERIES_STEP_MS,
    lastMs: newest * SERIES_STEP_MS,
    total: figuresOf(total),
    nodes: sources.map(({ id, error }, at) => ({
      id,
      error,
      ...sharedFigures(sumOf(totals.slice(at, at + 1), span), total),
    })),
    backends: shown.map((key, at) => {
      const [pool = '', backend = ''] = key.split('/');
      return { pool, backend, ...sharedFigures(rows[at] ?? [], served) };
    }),
    others: others.some((load) => load?.isIdle === false) ? sharedFigures(others, served) : null,
  };
}

/** Adds `loads` to `sums` step by step, skipping backends that are down. */
function joined(sums: readonly (Load | null)[], loads: readonly (Load | null)[]): (Load | null)[] {
  return loads.map((load, at) => {
    const sum = new Load();
    for (const part of [sums[at] ?? null, load]) if (part?.isDown === false) sum.add(part.packed());
    return sum;
  });
}

/**
 * Normal clock skew shifts a node's newest step by one. Beyond this limit, its clock is considered wrong and its steps
 * are realigned.
 */
const SKEW_MAX_STEPS = 2;

function trackOf(steps: readonly Step[], newest: number, span: Span): Track {
  const skew = newest - span.newest;
  const last = Math.abs(skew) <= SKEW_MAX_STEPS ? newest : span.newest;
  return (step) => steps[steps.length - 1 - (last - step)] ?? null;
}

/** Sums the tracks. A step is null only if no node has a value for it. */
function sumOf(tracks: readonly Track[], { newest, count }: Span): (Load | null)[] {
  return Array.from({ length: count }, (_, at) => {
    const known = tracks.map((track) => track(newest - count + 1 + at)).filter((step) => step !== null);
    if (known.length === 0) return null;
    const load = new Load();
    for (const step of known) if (step !== 0) load.add(step);
    return load;
  });
}

function figuresOf(loads: readonly (Load | null)[]): TrafficFigures {
  const column = (valueOf: (load: Load) => number | null): Column =>
    loads.map((load) => {
      const value = load === null ? null : valueOf(load);
      return value === null ? null : rounded(value);
    });
  return {
    requests: column(({ requests }) => perSecond(requests)),
    errors: column(({ errors }) => perSecond(errors)),
    connections: column(({ connections }) => connections),
    p50Ms: column((load) => load.percentileMs(0.5)),
    p99Ms: column((load) => load.percentileMs(0.99)),
  };
}

/** Adds each step's share of all requests. A backend that is down has no share, even if it still has requests. */
function sharedFigures(loads: readonly (Load | null)[], whole: readonly (Load | null)[]) {
  const share = loads.map((load, at) => {
    const all = whole[at]?.requests ?? 0;
    return load === null || load.isDown || all === 0 ? null : Math.round((load.requests / all) * 1000) / 1000;
  });
  return { ...figuresOf(loads), share };
}

/** Validates a peer's response. Returns null if it is malformed. */
export function nodeSeries(response: unknown): NodeSeries | null {
  const { newest, total, rows, others } = (response ?? {}) as Partial<Record<keyof NodeSeries, unknown>>;
  const named = Object.entries(typeof rows === 'object' && rows !== null ? rows : {});
  const lists = [total, others, ...named.map(([, steps]) => steps)];
  if (!Number.isSafeInteger(newest) || !lists.every(isSteps)) return null;
  return { newest, total, others, rows: Object.fromEntries(named) } as NodeSeries;
}

function isSteps(value: unknown): value is readonly Step[] {
  return Array.isArray(value) && value.every((step) => step === null || step === 0 || isPacked(step));
}

const perSecond = (count: number): number => (count * 1000) / SERIES_STEP_MS;

/** Rounds values below 100 to three significant digits, and others to integers. A chart cannot show more. */
export function rounded(value: number): number {
  return value >= 100 ? Math.round(value) : Number(value.toPrecision(3));
}
