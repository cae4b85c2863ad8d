/** The traffic of the last 15 minutes, joined from consecutive responses of `GET /v1/series`. */
import type { TrafficFigures, TrafficSeries } from '@flotilla/shared/api';
import { backendKey } from '../../cluster/health.ts';
import { compareNames } from '../../ui/format.ts';

/** The number of backends that the API lists, and of nodes that get a line of their own. */
export const NAMED_COUNT = 7;
/** The key of the line that sums all others. It is neither a node's name nor a `pool/backend`. */
export const OTHERS = '*';
const STEPS_COUNT = 180;
/** The minimum length of the time axis, so that the first few samples are not stretched across the chart. */
const SHOWN_STEPS_COUNT = 24;
/** A visible line is replaced only by one with this many times its traffic, so that lines do not flicker. */
const HYSTERESIS_RATIO = 1.5;

/** One value per step, or null if it is unknown. */
export type Values = readonly (number | null)[];
export type Figure = keyof TrafficFigures | 'share';

export interface Line extends Readonly<Record<Figure, Values>> {
  readonly key: string;
  /** Why there are no new samples of a node. */
  readonly error: string | null;
}

export interface History {
  readonly stepMs: number;
  /** The time of the last step. The steps before it have no holes. */
  readonly lastMs: number;
  readonly total: Line;
  readonly nodes: readonly Line[];
  /** Ends with the sum of the unlisted backends, if they have traffic. */
  readonly backends: readonly Line[];
}

/** The part of the time axis that the charts show. */
export interface Span {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly stepMs: number;
}

const figures = (valuesOf: (figure: Figure) => Values): Record<Figure, Values> => ({
  requests: valuesOf('requests'),
  errors: valuesOf('errors'),
  connections: valuesOf('connections'),
  p50Ms: valuesOf('p50Ms'),
  p99Ms: valuesOf('p99Ms'),
  share: valuesOf('share'),
});

const sum = (values: Values): number => values.reduce((total: number, value) => total + (value ?? 0), 0);

const trafficOf = ({ requests, connections }: Line, stepsCount = STEPS_COUNT): number =>
  sum(requests.slice(-stepsCount)) + sum(connections.slice(-stepsCount));

const byName = (a: Line, b: Line): number =>
  Number(a.key === OTHERS) - Number(b.key === OTHERS) || compareNames(a.key, b.key);

export const namedKeys = (lines: readonly Line[]): string[] =>
  lines.map(({ key }) => key).filter((key) => key !== OTHERS);

/** Converts a response. */
export function historyOf({ stepMs, lastMs, total, nodes, backends, others }: TrafficSeries): History {
  const line = (key: string, values: Partial<Line>): Line => ({
    key,
    error: values.error ?? null,
    ...figures((figure) => values[figure] ?? total.requests.map(() => null)),
  });
  return {
    stepMs,
    lastMs,
    total: line('total', total),
    nodes: nodes.map((node) => line(node.id, node)).sort(byName),
    backends: [
      ...backends.map((item) => line(backendKey(item.pool, item.backend), item)),
      ...(others === null ? [] : [line(OTHERS, others)]),
    ].sort(byName),
  };
}

/** Appends newer samples by their times. Steps that neither part covers are unknown, so no line is drawn across them. */
export function joined(older: History, newer: History): History {
  const shift = (newer.lastMs - older.lastMs) / newer.stepMs;
  // A repeated sample is better if a node was late before, and worse if a node is missing now.
  const isComplete = newer.nodes.every(({ error }) => error === null);
  const join = (key: string, before: Line | undefined, now: Line | undefined): Line => {
    const valuesOf = (figure: Figure) =>
      Array.from({ length: STEPS_COUNT }, (_, index) => {
        const fromEnd = index - STEPS_COUNT;
        const first = fromEnd + shift < 0 ? before?.[figure].at(fromEnd + shift) : null;
        const second = now?.[figure].at(fromEnd);
        return (isComplete ? (second ?? first) : (first ?? second)) ?? null;
      });
    return { key, error: now?.error ?? null, ...figures(valuesOf) };
  };
  const joinAll = (group: 'nodes' | 'backends'): Line[] => {
    const [before, now] = [older, newer].map((part) => new Map(part[group].map((line) => [line.key, line])));
    return [...new Set([...older[group], ...newer[group]].map(({ key }) => key))]
      .map((key) => join(key, before?.get(key), now?.get(key)))
      .filter((line) => now?.has(line.key) === true || trafficOf(line) > 0)
      .sort(byName);
  };
  const total = join('total', older.total, newer.total);
  return { ...newer, total, nodes: joinAll('nodes'), backends: joinAll('backends') };
}

/** Returns true if the backends to show have changed. `latest` has the last samples of the busiest ones. */
export function isOutranked(history: History, latest: History): boolean {
  const shown = history.backends.filter(({ key }) => key !== OTHERS);
  const [shownKeys, busiestKeys] = [namedKeys(shown), namedKeys(latest.backends)];
  if (shown.some((line) => !busiestKeys.includes(line.key) && trafficOf(line) === 0)) return true;
  const least = Math.min(...shown.map((line) => trafficOf(line, 1)));
  return latest.backends.some(
    (line) => line.key !== OTHERS && !shownKeys.includes(line.key) && trafficOf(line, 1) > least * HYSTERESIS_RATIO,
  );
}

/** Returns the busiest lines, sorted by name, and the sum of the rest. `shown` has the keys of the visible lines. */
export function busiest(lines: readonly Line[], shown: readonly string[]): readonly Line[] {
  if (lines.length <= NAMED_COUNT) return lines;
  const rank = (line: Line) => (trafficOf(line) + 1) * (shown.includes(line.key) ? HYSTERESIS_RATIO : 1);
  const sorted = lines.toSorted((a, b) => rank(b) - rank(a));
  const rest = sorted.slice(NAMED_COUNT);
  const added = (figure: Figure): Values =>
    (rest[0]?.[figure] ?? []).map((_, index) => {
      const known = rest.flatMap((line) => line[figure][index] ?? []);
      // Percentiles cannot be added.
      return known.length === 0 || figure === 'p50Ms' || figure === 'p99Ms' ? null : sum(known);
    });
  return [...sorted.slice(0, NAMED_COUNT).sort(byName), { key: OTHERS, error: null, ...figures(added) }];
}

/** Returns the times to show, which omit the period before a new cluster had any data. */
export function spanOf({ total, lastMs, stepMs }: History): Span {
  const first = total.requests.findIndex((value) => value !== null);
  const stepsCount = Math.max(SHOWN_STEPS_COUNT, first === -1 ? 0 : total.requests.length - first);
  return { firstMs: lastMs - (stepsCount - 1) * stepMs, lastMs, stepMs };
}

/** Returns the time of the step that is closest to a time. */
export const nearestStep = ({ firstMs, lastMs, stepMs }: Span, timeMs: number): number =>
  Math.min(lastMs, Math.max(firstMs, Math.round(timeMs / stepMs) * stepMs));

export const valueAt = (values: Values, { lastMs, stepMs }: Span, timeMs: number): number | null =>
  values[values.length - 1 - (lastMs - timeMs) / stepMs] ?? null;

/** Returns the horizontal position of a time in a chart, as a CSS percentage. */
export const positionOf = ({ firstMs, lastMs }: Span, timeMs: number): string =>
  `${Math.min(1, (timeMs - firstMs) / (lastMs - firstMs)) * 100}%`;

/** Returns the upper edge of each layer of a stack. There is a gap if all values of a step are unknown. */
export const stacked = (layers: readonly Values[]): Values[] =>
  layers.map((values, layer) =>
    values.map((_, index) => {
      const column = layers.map((other) => other[index] ?? null);
      return column.every((value) => value === null) ? null : sum(column.slice(0, layer + 1));
    }),
  );

/** Returns the indexes of the values between two gaps, which a line alone would not show. */
export const isolated = (values: readonly (number | null | undefined)[]): number[] => {
  const isKnown = (index: number) => typeof values[index] === 'number';
  return [...values.keys()].filter((index) => isKnown(index) && !isKnown(index - 1) && !isKnown(index + 1));
};
