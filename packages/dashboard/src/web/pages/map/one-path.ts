/** Chooses one path through the map, for screens that are too narrow for its columns. */
import type { Box, Column } from './boxes.ts';
import { neighbors } from './edges.ts';
import { COLUMNS } from './layout.ts';
import type { Model } from './model.ts';
import { severity } from './readings.ts';

export interface Step {
  readonly column: Column;
  readonly title: string;
  /** The boxes on the path. It branches only at its ends, into addresses and backends. */
  readonly current: readonly Box[];
  /** All boxes that could take this place in the path. */
  readonly options: readonly Box[];
}

/**
 * The path leads through the highlighted boxes. Without any, it keeps the boxes of `previous`, so that it does not
 * change while it is read, and starts with the worst or else the busiest.
 */
export function onePath({ boxes, edges, selected, lit }: Model, previous: ReadonlySet<string>): Step[] {
  const score = (box: Box): number =>
    Number(box === selected) * 16 +
    Number(lit !== null && box.type === 'part') * 8 +
    Number(previous.has(box.id)) * 4 +
    severity(box.reading);
  const rateOf = ({ reading }: Box): number => reading.usage?.requests ?? 0;
  const best = (options: readonly Box[]): Box[] =>
    options
      .filter((box) => lit === null || lit.has(box))
      .sort((a, b) => score(b) - score(a) || rateOf(b) - rateOf(a))
      .slice(0, 1);
  const inColumn = (name: Column) => boxes.filter(({ column }) => column === name);
  const childrenOf = (parents: readonly Box[]) => boxes.filter(({ parent }) => parent && parents.includes(parent));

  const listener = best(inColumn('listener'));
  const routes = childrenOf(listener);
  const route = best(routes);
  const filters = childrenOf(route);
  const used = (filters.length > 0 ? filters : route).flatMap((box) => neighbors(edges, box, 'to'));
  const unused = inColumn('pool').filter((box) => neighbors(edges, box, 'from').length === 0);
  const pool = best(route.length > 0 ? used : unused);
  const addresses = listener.flatMap((box) => neighbors(edges, box, 'from'));
  const steps: Record<Column, Pick<Step, 'current' | 'options'>> = {
    address: { current: selected?.column === 'address' ? [selected] : addresses, options: inColumn('address') },
    listener: { current: listener, options: inColumn('listener') },
    route: { current: route, options: routes },
    filters: { current: filters, options: filters },
    pool: { current: pool, options: [...used, ...unused] },
    backend: { current: childrenOf(pool), options: childrenOf(pool) },
  };
  return COLUMNS.map(({ name, title }) => ({ column: name, title, ...steps[name] })).filter(
    ({ options }) => options.length > 0,
  );
}
