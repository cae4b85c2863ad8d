/** Lists the blocks in pages, newest first. */
import { type Block, type Network, networksOverlap, parseNetwork } from '@flotilla/shared';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { byCodeUnit } from '../../state/table.ts';
import type { BlockRow } from './state/tables.ts';

/** The position of a block in the order: its start and its address. It stays valid if that block ends. */
export const CURSOR_PATTERN = '^[0-9]{1,16}-[0-9a-f.:/]{1,49}$';

export interface PageQuery {
  readonly limit: number;
  readonly after: string | undefined;
  /** Selects the blocks that contain this network or lie in it. */
  readonly overlapping: Network | undefined;
}

type Position = Pick<Block, 'since' | 'address'>;

const newestFirst = (a: Position, b: Position): number => b.since - a.since || byCodeUnit(a.address, b.address);

export function blockView(address: string, { sinceMs, untilMs, reason, author }: BlockRow): Block {
  return { address, since: sinceMs, until: untilMs, reason, author };
}

export function pageOfBlocks({ blocks }: ReadonlyState, nowMs: number, { limit, after, overlapping }: PageQuery) {
  const [since, address = ''] = after?.split('-') ?? ['Infinity'];
  const cursor = { since: Number(since), address };
  const rest: Block[] = [];
  let totalCount = 0;
  for (const [key, row] of blocks.entries()) {
    if (row.untilMs <= nowMs || (overlapping !== undefined && !overlaps(key, overlapping))) continue;
    totalCount++;
    const block = blockView(key, row);
    if (newestFirst(cursor, block) < 0) rest.push(block);
  }
  const items = rest.sort(newestFirst).slice(0, limit);
  const last = rest.length > limit ? items.at(-1) : undefined;
  return { items, totalCount, next: last === undefined ? null : `${last.since}-${last.address}` };
}

function overlaps(address: string, wanted: Network): boolean {
  const network = parseNetwork(address);
  return network !== null && networksOverlap(network, wanted);
}
