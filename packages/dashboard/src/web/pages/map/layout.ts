/**
 * Places the boxes of the map in columns. Routes keep the order in which they are tried; pools and addresses are
 * ordered by the average position of their neighbors, which avoids most crossings. Figures have no effect on positions.
 */
import type { Box, Column } from './boxes.ts';
import { type Edge, neighbors } from './edges.ts';

/** `share` is the relative width of the column, and `gap` that of the space before it. */
export const COLUMNS = [
  { name: 'address', title: 'Addresses', share: 142, gap: 0, heightPx: 60 },
  { name: 'listener', title: 'Listeners', share: 146, gap: 26, heightPx: 60 },
  { name: 'route', title: 'Routes', share: 260, gap: 48, heightPx: 46 },
  { name: 'filters', title: 'Filters', share: 104, gap: 16, heightPx: 46 },
  { name: 'pool', title: 'Pools', share: 176, gap: 72, heightPx: 60 },
  { name: 'backend', title: 'Backends', share: 186, gap: 40, heightPx: 42 },
] as const satisfies readonly ({ name: Column } & Record<string, string | number>)[];

const GAP_PX = 6;
const BLOCK_GAP_PX = 14;
const INDENT_PX = 14;
/** A box stays this close to its first neighbor. In the middle of a long list it would be off the screen. */
const REACH_PX = 190;

export interface Rectangle {
  readonly left: number;
  readonly top: number;
  readonly width: number;
  readonly height: number;
}

export interface Layout {
  readonly columns: readonly { name: Column; title: string; left: number; width: number }[];
  readonly places: ReadonlyMap<Box, Rectangle>;
  readonly height: number;
}

interface Slot {
  readonly height: number;
  readonly gapBefore: number;
  /** Null if the slot can be anywhere. */
  readonly wantedTop: number | null;
}

/** Returns tops that keep the order, do not overlap and are closest to the wanted ones (pool adjacent violators). */
function pack(slots: readonly Slot[]): number[] {
  let end = 0;
  const offsets = slots.map(({ height, gapBefore }, at) => {
    const offset = at === 0 ? 0 : end + gapBefore;
    end = offset + height;
    return offset;
  });
  const runs: { first: number; sum: number; weight: number }[] = [];
  for (const [at, { wantedTop }] of slots.entries()) {
    if (wantedTop === null) continue;
    let run = { first: runs.length === 0 ? 0 : at, sum: wantedTop - (offsets[at] ?? 0), weight: 1 };
    for (let last = runs.at(-1); last && last.sum / last.weight > run.sum / run.weight; last = runs.at(-1)) {
      run = { first: last.first, sum: last.sum + run.sum, weight: last.weight + run.weight };
      runs.pop();
    }
    runs.push(run);
  }
  return offsets.map((offset, at) => {
    const run = runs.findLast(({ first }) => first <= at);
    return offset + Math.round(Math.max(0, run === undefined ? 0 : run.sum / run.weight));
  });
}

const heightOf = ({ column }: Box): number => COLUMNS.find(({ name }) => name === column)?.heightPx ?? 0;
const mean = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0) / values.length;

/** Returns the vertical center of each box. */
function centersOf(boxes: readonly Box[], edges: readonly Edge[]): Map<Box, number> {
  const centers = new Map<Box, number>();
  const column = (name: Column) => boxes.filter((box) => box.column === name);
  const childrenOf = (parent: Box) => boxes.filter((box) => box.parent === parent);
  const positions = (others: readonly Box[]) => others.flatMap((box) => centers.get(box) ?? []);
  const wantedTop = (others: readonly Box[], aboveCenter: number): number | null => {
    const known = positions(others);
    return known.length === 0 ? null : Math.min(mean(known), Math.min(...known) + REACH_PX) - aboveCenter;
  };
  const place = (list: readonly Box[], near: (box: Box) => readonly Box[]): void => {
    const slots = list.map((box, at) => ({
      height: heightOf(box),
      gapBefore: box.parent !== null && box.parent === list[at - 1]?.parent ? GAP_PX : BLOCK_GAP_PX,
      wantedTop: wantedTop(near(box), heightOf(box) / 2),
    }));
    const tops = pack(slots);
    for (const [at, box] of list.entries()) centers.set(box, (tops[at] ?? 0) + heightOf(box) / 2);
  };
  /** Boxes for the rest of a list come after the others, and boxes without neighbors last. */
  const ordered = (list: readonly Box[], side: 'from' | 'to'): Box[] => {
    const entries = list.map((box) => {
      const others = neighbors(edges, box, side);
      const single = others.filter(({ type }) => type !== 'more');
      const position = mean(positions(single.length > 0 ? single : others)) || 0;
      return { box, position, rank: (others.length === 0 ? 2 : 0) + Number(box.type === 'more') };
    });
    return entries.sort((a, b) => a.rank - b.rank || a.position - b.position).map(({ box }) => box);
  };
  const placeRoutes = (near: (box: Box) => readonly Box[]): void => {
    place(column('route'), near);
    for (const box of column('filters')) centers.set(box, mean(positions(neighbors(edges, box, 'from'))));
  };

  placeRoutes(() => []);
  const blocks = ordered(column('pool'), 'from').map((pool) => {
    const backends = childrenOf(pool);
    const stack = backends.reduce((sum, box) => sum + heightOf(box) + GAP_PX, -GAP_PX);
    const height = Math.max(stack, heightOf(pool));
    const center = Math.min(height / 2, REACH_PX);
    const slot = { height, gapBefore: BLOCK_GAP_PX, wantedTop: wantedTop(neighbors(edges, pool, 'from'), center) };
    return { ...slot, pool, backends, center, margin: (height - stack) / 2 };
  });
  const tops = pack(blocks);
  for (const [at, { pool, backends, center, margin }] of blocks.entries()) {
    const top = tops[at] ?? 0;
    centers.set(pool, top + center);
    for (const [row, box] of backends.entries())
      centers.set(box, top + margin + row * (heightOf(box) + GAP_PX) + heightOf(box) / 2);
  }
  // Pools with many backends need more height than their routes, which then move to where their pools are.
  placeRoutes((row) => neighbors(edges, childrenOf(row)[0] ?? row, 'to').filter(({ type }) => type === 'part'));
  place(column('listener'), childrenOf);
  place(ordered(column('address'), 'to'), (address) => neighbors(edges, address, 'to').slice(0, 1));
  return centers;
}

export function layOut(boxes: readonly Box[], edges: readonly Edge[], widthPx: number): Layout {
  const used = COLUMNS.filter(({ name }) => name !== 'filters' || boxes.some(({ column }) => column === name));
  const scale = widthPx / used.reduce((sum, { share, gap }) => sum + share + gap, 0);
  let end = 0;
  const columns = used.map(({ name, title, share, gap }) => {
    end += gap + share;
    return { name, title, left: Math.floor((end - share) * scale), width: Math.floor(share * scale) };
  });
  const places = new Map<Box, Rectangle>();
  let height = 0;
  for (const [box, center] of centersOf(boxes, edges)) {
    const { left = 0, width = 0 } = columns.find(({ name }) => name === box.column) ?? {};
    const indent = box.column === 'route' ? box.depth * INDENT_PX : 0;
    const top = center - heightOf(box) / 2;
    places.set(box, { left: left + indent, top, width: width - indent, height: heightOf(box) });
    height = Math.max(height, top + heightOf(box));
  }
  return { columns, places, height };
}

export const middleOf = (place: Rectangle | undefined): number => (place ? place.top + place.height / 2 : 0);

/** Returns the box to which a key moves the focus. Left and right follow the edges, and prefer highlighted boxes. */
export function boxAfterKey(
  key: string,
  box: Box,
  map: Pick<Layout, 'places'> & { readonly edges: readonly Edge[]; readonly lit: ReadonlySet<Box> | null },
): Box | undefined {
  const middle = (other: Box): number => middleOf(map.places.get(other));
  if (key === 'ArrowLeft' || key === 'ArrowRight') {
    const others = neighbors(map.edges, box, key === 'ArrowLeft' ? 'from' : 'to');
    const lit = others.filter((other) => map.lit?.has(other) === true);
    const distance = (other: Box): number => Math.abs(middle(other) - middle(box));
    const [nearest] = (lit.length > 0 ? lit : others).sort((a, b) => distance(a) - distance(b));
    // An open group has no edges of its own.
    return nearest ?? (key === 'ArrowLeft' ? (box.parent ?? box) : box);
  }
  const column = [...map.places.keys()].filter((other) => other.column === box.column);
  column.sort((a, b) => middle(a) - middle(b));
  const at = column.indexOf(box);
  const target = { ArrowUp: at - 1, ArrowDown: at + 1, Home: 0, End: column.length - 1 }[key];
  return target === undefined ? undefined : (column[target] ?? box);
}
