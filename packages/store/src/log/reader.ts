/** Reads the log from the store, starting at any index. */
import { EntryKind, type Entry, type Index } from '@flotilla/raft';
import { errorText } from '@flotilla/shared';
import type { Pair, Store } from '../port.ts';
import { BATCH_MAX_ENTRIES_COUNT } from './limits.ts';
import { readPieces } from './pieces.ts';
import { type Batch, decodeBatch, decodeHead, firstOf, logKey } from './records.ts';
import { WrongStore } from './wrong-store.ts';

export function read(value: Uint8Array): Batch {
  try {
    return decodeBatch(value);
  } catch (error) {
    throw new WrongStore('UNREADABLE', errorText(error));
  }
}

/**
 * Returns consecutive batches, from the one containing `index` up to the one starting at `to`. Empty if they were
 * compacted.
 */
export async function batchesFrom(store: Store, index: Index, to: Index): Promise<readonly Batch[]> {
  const pairs = await store.list({ from: logKey(index), to: logKey(to) });
  const isNext = pairs[0] !== undefined && firstOf(pairs[0].key) === index;
  const batches = (isNext ? pairs : await batchContaining(store, index)).map(({ value }) => read(value));
  // Stop at the first gap, which a concurrent compaction or a delayed write can cause.
  const end = batches.findIndex(({ head }, at) => at > 0 && head.first !== (batches[at - 1] as Batch).head.last + 1);
  return end < 0 ? batches : batches.slice(0, end);
}

/** Finds the batch that contains `index` but starts before it, as is needed after a snapshot. */
async function batchContaining(store: Store, index: Index): Promise<readonly Pair[]> {
  const to = logKey(index);
  for (let from = Math.max(1, index - BATCH_MAX_ENTRIES_COUNT + 1); from < index; ) {
    const pairs = await store.list({ from: logKey(from), to });
    const last = pairs.at(-1);
    if (last === undefined) break;
    const found = pairs.find(({ value }) => decodeHead(value).last >= index);
    if (found !== undefined) return [found];
    from = firstOf(last.key) + 1;
  }
  return [];
}

/** Returns a batch's entries, with the data of large entries loaded from their pieces. */
export async function loadEntries(store: Store, { head, entries }: Batch): Promise<readonly Entry[]> {
  if (head.large === undefined) return entries;
  const whole = [...entries];
  for (const { at, folder, pieces } of head.large) {
    const parts: Uint8Array[] = [];
    for await (const part of readPieces(store, folder, pieces)) parts.push(part);
    const entry = whole[at];
    if (entry?.kind === EntryKind.normal) whole[at] = { ...entry, data: Buffer.concat(parts) };
  }
  return whole;
}
