/** The edges between the boxes of the map, with the traffic of all links that each stands for. */
import type { Box, Boxes } from './boxes.ts';
import { type Graph, type Part, shareOf } from './graph.ts';
import { errorRatio, type Readings } from './readings.ts';

interface Flow {
  requests: number;
  errors: number;
}

export interface Edge extends Readonly<Flow> {
  readonly from: Box;
  readonly to: Box;
  /** For a route that splits its requests: the configured share of this pool. */
  readonly share: number | null;
}

const NO_FLOW: Readonly<Flow> = { requests: 0, errors: 0 };

const isUnheld = ({ subject }: Part): boolean => subject.kind === 'address' && subject.virtual?.holders.length === 0;

/** Traffic is measured on parts. For a link from one of several addresses or to one of several pools, it is estimated. */
function flowOf(from: Part, to: Part, read: Readings): Flow {
  const { subject, outputs } = from;
  if (subject.kind !== 'route') {
    const { requests, errors } = read(to).usage ?? NO_FLOW;
    const sources = to.inputs.filter((input) => !isUnheld(input)).length;
    return isUnheld(from) ? NO_FLOW : { requests: requests / sources, errors: errors / sources };
  }
  const flow = read(from).usage ?? NO_FLOW;
  if (outputs.length === 1 || flow.requests === 0) return flow;
  const share = shareOf(subject.route, to.title);
  // The errors of a split belong to the pools that have errors, not to all pools alike.
  const blame = (pool: Part): number => shareOf(subject.route, pool.title) * errorRatio(read(pool).usage);
  const total = outputs.reduce((sum, pool) => sum + blame(pool), 0);
  return { requests: flow.requests * share, errors: flow.errors * (total === 0 ? share : blame(to) / total) };
}

function shareOn(from: Box, to: Box): number | null {
  const subject = from.parts[0]?.subject;
  const isSplit = from.type === 'part' && subject?.kind === 'route' && subject.route.pools.length > 1;
  return isSplit && to.type === 'part' ? shareOf(subject.route, to.title) : null;
}

export function connect(graph: Graph, { boxes, boxOf }: Boxes, read: Readings): Edge[] {
  const filters = boxes.filter(({ column }) => column === 'filters');
  const filtersAfter = new Map(filters.map((box) => [box.parent, box]));
  const flows = new Map(boxes.map((box) => [box, new Map<Box, Flow>()]));
  for (const part of graph.parts) {
    const box = boxOf[part.index];
    const targets = box && flows.get(filtersAfter.get(box) ?? box);
    if (targets === undefined) continue;
    for (const next of part.outputs) {
      const to = boxOf[next.index];
      if (to === undefined) continue;
      const sum = targets.get(to) ?? { ...NO_FLOW };
      const { requests, errors } = flowOf(part, next, read);
      sum.requests += requests;
      sum.errors += errors;
      targets.set(to, sum);
    }
  }
  const toFilters = filters.flatMap((to) => {
    const { requests, errors } = to.reading.usage ?? NO_FLOW;
    return to.parent === null ? [] : [{ from: to.parent, to, requests, errors, share: null }];
  });
  const others = [...flows].flatMap(([from, targets]) =>
    Array.from(targets, ([to, flow]) => ({ from, to, ...flow, share: shareOn(from, to) })),
  );
  return [...toFilters, ...others];
}

/** Returns the boxes at the other ends of a box's edges. */
export const neighbors = (edges: readonly Edge[], box: Box, side: 'from' | 'to'): Box[] =>
  edges.filter((edge) => edge[side === 'to' ? 'from' : 'to'] === box).map((edge) => edge[side]);
