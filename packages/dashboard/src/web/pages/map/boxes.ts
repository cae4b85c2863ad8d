/**
 * Reduces the graph to a bounded number of boxes. Each part that passes the filters is in exactly one box: its own,
 * that of a closed group, or one that stands for the rest of a list. So the sums and the worst health are always visible.
 */
import { count } from '../../ui/format.ts';
import type { Graph, Kind, Part } from './graph.ts';
import { type Grouping, GROUPINGS, groupRoutes, type RouteItem } from './grouping.ts';
import { type Choice, type Item, Ranking, type RankingOptions } from './ranking.ts';
import { type Reading, severity, summarize } from './readings.ts';

/** If there are more routes or pools than this, the map shows only a selection that fits on about one screen. */
const COMPLETE_MAX_COUNT = 24;
const SHOWN_COUNT = { listeners: 8, routes: 10, groupMembers: 12, unusedPools: 4, backends: 24 };
/** The room for addresses and pools beyond one for each visible listener or route. */
const SPARE_COUNT = 4;
const POOLS_MAX_COUNT = 64;
/** Favors the idle pools of visible routes over other idle pools. */
const VISIBLE_ROUTE_BONUS = 0.001;

export type Column = Kind | 'filters';

export interface Box {
  readonly id: string;
  readonly column: Column;
  readonly type: 'part' | 'group' | 'more';
  /** For a box of filters, its route. */
  readonly parts: readonly Part[];
  readonly title: string;
  readonly note: string;
  readonly reading: Reading;
  /** The box of a route's listener, of a backend's pool, or of the route that has these filters. */
  readonly parent: Box | null;
  /** The number of groups around the box. */
  readonly depth: number;
  /** For a group or a "more" box: the ID to add to `opened` to show what it hides. */
  readonly opens: string | null;
  readonly isOpen: boolean;
}

export interface BoxOptions extends RankingOptions {
  /** Null shows all parts. */
  readonly kept: ReadonlySet<Part> | null;
  /** With `auto`, routes are grouped by host if there are too many to show. */
  readonly grouping: Grouping | 'auto';
}

export interface Boxes {
  readonly boxes: readonly Box[];
  /** The box at which the edges of each part end, by `Part.index`. */
  readonly boxOf: readonly (Box | undefined)[];
  readonly weights: ReadonlyMap<string, number>;
}

type Placement = Partial<Pick<Box, 'parent' | 'depth'>>;

const itemOf = (part: Part): Item => ({ id: part.id, parts: [part] });

/** Returns the filters on the path of a route. Those of the listener are left out if the path ends at the route. */
export function filtersOf({ subject }: Part): readonly string[] {
  if (subject.kind !== 'route') return [];
  const { listener, route } = subject;
  return route.response !== '' && route.filters.length === 0 ? [] : [...listener.filters, ...route.filters];
}

class Builder implements Boxes {
  readonly boxes: Box[] = [];
  readonly boxOf: (Box | undefined)[];
  readonly weights: ReadonlyMap<string, number>;
  readonly #options: BoxOptions;
  readonly #ranking: Ranking;

  constructor(graph: Graph, options: BoxOptions) {
    this.boxOf = graph.parts.map(() => undefined);
    this.#options = options;
    this.#ranking = new Ranking(options);
    this.weights = this.#ranking.weights;
  }

  /** Returns the boxes of the chosen parts, followed by the box for the rest. */
  addList(moreId: string, items: readonly Item[], budget: number): Box[] {
    return this.#addChoice(moreId, this.#ranking.choose([{ moreId, items }], budget)[0]);
  }

  kept(parts: readonly Part[]): readonly Part[] {
    const { kept } = this.#options;
    return kept === null ? parts : parts.filter((part) => kept.has(part));
  }

  addRoutes(listeners: readonly Box[]): void {
    const { grouping } = this.#options;
    const lists = this.#childrenOf(listeners);
    const total = lists.reduce((sum, { children }) => sum + children.length, 0);
    const levels = GROUPINGS[grouping === 'auto' ? (total > COMPLETE_MAX_COUNT ? 'host' : 'none') : grouping];
    const grouped = lists.map(({ parent, moreId, children }) => ({
      moreId,
      items: groupRoutes(parent.id, children, levels, grouping !== 'auto'),
    }));
    const rowCount = grouped.reduce((sum, { items }) => sum + items.length, 0);
    const choices = this.#ranking.choose(grouped, rowCount > COMPLETE_MAX_COUNT ? SHOWN_COUNT.routes : rowCount);
    for (const [at, { parent, moreId }] of lists.entries()) this.#addRows(moreId, choices[at], { parent, depth: 0 });
    this.#addHiddenChildren(listeners);
  }

  addBackends(pools: readonly Box[]): void {
    const lists = this.#childrenOf(pools).map((list) => ({ ...list, items: list.children.map(itemOf) }));
    const choices = this.#ranking.choose(lists, SHOWN_COUNT.backends);
    for (const [at, { parent, moreId }] of lists.entries()) this.#addChoice(moreId, choices[at], { parent });
    this.#addHiddenChildren(pools);
  }

  #childrenOf(parents: readonly Box[]) {
    return parents
      .filter(({ type }) => type === 'part')
      .map((parent) => ({ parent, moreId: `more:${parent.id}`, children: this.kept(parent.parts[0]?.outputs ?? []) }));
  }

  /** The routes of hidden listeners share one box, and so do the backends of hidden pools. */
  #addHiddenChildren(parents: readonly Box[]): void {
    for (const parent of parents.filter(({ type }) => type === 'more')) {
      const children = this.kept(parent.parts.flatMap(({ outputs }) => outputs));
      this.addMore(children, { id: `${parent.id}>all`, opens: parent.id, parent }, '');
    }
  }

  #addChoice(moreId: string, choice: Choice<Item> | undefined, placement: Placement = {}): Box[] {
    const { shown = [], hidden = [] } = choice ?? {};
    return [
      ...shown.flatMap(({ parts }) => parts).map((part) => this.#addPart(part, placement)),
      ...this.addMore(hidden, { id: moreId, opens: moreId, ...placement }, 'more '),
    ];
  }

  #addRows(moreId: string, choice: Choice<RouteItem> | undefined, placement: Required<Placement>): void {
    const { opened, pinned, read } = this.#options;
    const inside = { ...placement, depth: placement.depth + 1 };
    for (const { id, name, parts, levels } of choice?.shown ?? []) {
      if (name === null) {
        for (const part of parts) this.#addPart(part, placement);
        continue;
      }
      const isOpen = opened.includes(id);
      const text = { id, title: name, note: count(parts.length, 'route'), reading: summarize(parts, read) };
      this.#add({ ...text, column: 'route', type: 'group', parts, opens: id, isOpen, ...placement });
      if (isOpen) {
        const list = { moreId: `more:${id}`, items: groupRoutes(id, parts, levels) };
        this.#addRows(list.moreId, this.#ranking.choose([list], SHOWN_COUNT.groupMembers)[0], inside);
      } else for (const part of parts) if (pinned.has(part)) this.#addPart(part, inside);
    }
    this.addMore(choice?.hidden ?? [], { id: moreId, opens: moreId, ...placement }, 'more ');
  }

  #addPart(part: Part, placement: Placement): Box {
    const { id, title, note, subject } = part;
    const common = { type: 'part', parts: [part], reading: this.#options.read(part), opens: null } as const;
    const box = this.#add({ ...common, id, column: subject.kind, title, note, ...placement });
    const filters = filtersOf(part).join(', ');
    if (filters !== '')
      this.boxes.push({ ...box, id: `filters:${id}`, column: 'filters', title: filters, parent: box });
    return box;
  }

  addMore(parts: readonly Part[], fields: Pick<Box, 'id' | 'opens'> & Placement, prefix: string): Box[] {
    const [first] = parts;
    if (first === undefined) return [];
    const column = first.subject.kind;
    const title = count(parts.length, `${prefix}${column}`);
    const note = column === 'pool' && first.inputs.length === 0 ? 'no route' : '';
    const reading = summarize(parts, this.#options.read);
    return [this.#add({ ...fields, column, type: 'more', parts, title, note, reading })];
  }

  /** A later box takes its parts over from the group around it. */
  #add(fields: Omit<Box, 'parent' | 'depth' | 'isOpen'> & Partial<Box>): Box {
    const box = { parent: null, depth: 0, isOpen: false, ...fields };
    this.boxes.push(box);
    for (const { index } of box.parts) this.boxOf[index] = box;
    return box;
  }
}

/** Favors a pool the more, the fewer other pools its visible route or group has. */
function poolItems(pools: readonly Part[], rows: readonly Box[]): Item[] {
  const bonuses = new Map<Part, number>();
  for (const { parts } of rows)
    for (const pool of parts.flatMap(({ outputs }) => outputs))
      bonuses.set(pool, Math.max(bonuses.get(pool) ?? 0, VISIBLE_ROUTE_BONUS / parts.length));
  return pools.map((pool) => ({ id: pool.id, parts: [pool], bonus: bonuses.get(pool) ?? 0 }));
}

export function chooseBoxes(graph: Graph, options: BoxOptions): Boxes {
  const builder = new Builder(graph, options);
  const { byKind } = graph;
  const listeners = builder.addList('more:listeners', builder.kept(byKind.listener).map(itemOf), SHOWN_COUNT.listeners);

  const isOfInterest = (address: Part): boolean =>
    address.outputs.length === 0 ||
    address.outputs.some(({ index }) => builder.boxOf[index]?.type === 'part') ||
    severity(options.read(address)) > 0 ||
    options.pinned.has(address);
  const { near = [], far = [] } = Object.groupBy(builder.kept(byKind.address), (part) =>
    isOfInterest(part) ? 'near' : 'far',
  );
  builder.addList('more:addresses', near.map(itemOf), listeners.length + SPARE_COUNT);
  builder.addMore(far, { id: 'more:listeners>addresses', opens: 'more:listeners' }, '');

  builder.addRoutes(listeners);
  const rows = builder.boxes.filter(({ column, type }) => column === 'route' && type !== 'more');
  const { used = [], unused = [] } = Object.groupBy(builder.kept(byKind.pool), ({ inputs }) =>
    inputs.length > 0 ? 'used' : 'unused',
  );
  const room = Math.min(Math.max(rows.length, SHOWN_COUNT.routes) + SPARE_COUNT, POOLS_MAX_COUNT);
  builder.addBackends([
    ...builder.addList('more:pools', poolItems(used, rows), used.length > COMPLETE_MAX_COUNT ? room : used.length),
    ...builder.addList('more:unused', unused.map(itemOf), SHOWN_COUNT.unusedPools),
  ]);
  return builder;
}
