/**
 * The series of several nodes as one picture: figures added up step by step, percentiles told from the sums. Pure.
 */
import type { NodeSeries, TrafficFigures, TrafficSeries } from '@flotilla/shared';
import { seriesStepMs } from '../../limits.ts';
import { isPacked, Load } from '../../metrics/load.ts';
import type { Step } from './series-store.ts';

/** Steps of time that an answer covers. */
export interface Span {
  /** The newest one, counted from 1970. */
  readonly newest: number;
  readonly count: number;
}

/** One value per step; null: not known, or there was none. */
type Column = readonly (number | null)[];

interface SharedFigures extends TrafficFigures {
  /** Of all requests, 0–1. */
  readonly share: Column;
}

/** The steps of one node, known by their numbers. */
type Track = (step: number) => Step;

/** What is known of one node. */
export interface Source {
  readonly id: string;
  /** Why it does not say more; null where it said all. */
  readonly error: string | null;
  readonly series: NodeSeries | null;
  /** Totals that it told while it could; null where only some backends are asked for. */
  readonly remembered: NodeSeries | null;
}

const KNOWS_NOTHING: Track = () => null;

/** `shown`: backends by `pool/backend`. */
export function seriesView(sources: readonly Source[], shown: readonly string[], span: Span): TrafficSeries {
  const { newest, count } = span;
  const tracks = (stepsOf: (series: NodeSeries) => readonly Step[] | undefined): Track[] =>
    sources.map(({ series }) =>
      series === null ? KNOWS_NOTHING : trackOf(stepsOf(series) ?? [], series.newest, span),
    );
  const now = tracks(({ total }) => total);
  const totals = sources.map(({ remembered }, at): Track => {
    const before = remembered === null ? KNOWS_NOTHING : trackOf(remembered.total, remembered.newest, span);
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
    stepMs: seriesStepMs,
    firstMs: (newest - count + 1) * seriesStepMs,
    lastMs: newest * seriesStepMs,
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

/** What is down counts for nothing. */
function joined(sums: readonly (Load | null)[], loads: readonly (Load | null)[]): (Load | null)[] {
  return loads.map((load, at) => {
    const sum = new Load();
    for (const one of [sums[at] ?? null, load]) if (one?.isDown === false) sum.add(one.packed());
    return sum;
  });
}

/** Wall clocks of nodes differ a little, and their newest steps by one. More than that is a wrong clock: its steps are moved. */
const SKEW_MAX_STEPS = 2;

function trackOf(steps: readonly Step[], newest: number, span: Span): Track {
  const skew = newest - span.newest;
  const last = Math.abs(skew) <= SKEW_MAX_STEPS ? newest : span.newest;
  return (step) => steps[steps.length - 1 - (last - step)] ?? null;
}

/** What the nodes carried together. A step is known where one of them knows it. */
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

/** What is down has no share, whatever is still counted for it. */
function sharedFigures(loads: readonly (Load | null)[], whole: readonly (Load | null)[]): SharedFigures {
  const share = loads.map((load, at) => {
    const all = whole[at]?.requests ?? 0;
    return load === null || load.isDown || all === 0 ? null : Math.round((load.requests / all) * 1000) / 1000;
  });
  return { ...figuresOf(loads), share };
}

/** What another node answered, made harmless; null where it is something else. */
export function nodeSeries(answer: unknown): NodeSeries | null {
  const { newest, total, rows, others } = (answer ?? {}) as Partial<Record<keyof NodeSeries, unknown>>;
  const named = Object.entries(typeof rows === 'object' && rows !== null ? rows : {});
  const lists = [total, others, ...named.map(([, steps]) => steps)];
  if (!Number.isSafeInteger(newest) || !lists.every(isSteps)) return null;
  return { newest, total, others, rows: Object.fromEntries(named) } as NodeSeries;
}

function isSteps(value: unknown): value is readonly Step[] {
  return Array.isArray(value) && value.every((step) => step === null || step === 0 || isPacked(step));
}

const perSecond = (count: number): number => (count * 1000) / seriesStepMs;

/** Three digits are more than a chart can show. */
function rounded(value: number): number {
  return value >= 100 ? Math.round(value) : Number(value.toPrecision(3));
}
