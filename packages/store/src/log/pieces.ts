/** Splits snapshots and large commands into pieces that fit the store's value size limit. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Pair, type Store, StoreError } from '../port.ts';
import { PIECE_TRIES_COUNT, RETRY_MIN_MS } from './limits.ts';
import { pieceKey } from './records.ts';

/** Writes the pieces and returns their count. A failure leaves orphaned pieces, which compaction removes later. */
export async function writePieces(
  store: Store,
  folder: string,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<number> {
  let pieces = 0;
  let waiting: Uint8Array[] = [];
  let waitingBytes = 0;
  const flush = async (): Promise<void> => {
    const value = Buffer.concat(waiting);
    waiting = [];
    waitingBytes = 0;
    await putWithRetry(store, { key: pieceKey(folder, pieces), value });
    pieces++;
  };
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      const part = chunk.slice(at, at + store.valueMaxBytes - waitingBytes);
      waiting.push(part);
      waitingBytes += part.length;
      at += part.length;
      if (waitingBytes === store.valueMaxBytes) await flush();
    }
  }
  if (waitingBytes > 0) await flush();
  return pieces;
}

/**
 * Retries transient errors. With many pieces some are likely to fail, and restarting from the first might never finish.
 */
async function putWithRetry(store: Store, pair: Pair): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      return await store.put(pair);
    } catch (error) {
      const isTransient = error instanceof StoreError && (error.kind === 'unreachable' || error.kind === 'throttled');
      if (!isTransient || tries >= PIECE_TRIES_COUNT) throw error;
    }
    await sleep(tries * RETRY_MIN_MS);
  }
}

/** Reads the pieces in order. Throws if one is missing, which happens when a newer snapshot has replaced this one. */
export async function* readPieces(store: Store, folder: string, pieces: number): AsyncGenerator<Uint8Array> {
  const to = pieceKey(folder, pieces);
  for (let piece = 0; piece < pieces; ) {
    const pairs = await store.list({ from: pieceKey(folder, piece), to });
    if (pairs.length === 0) throw new Error(`${folder} is missing a piece`);
    for (const { key, value } of pairs) {
      if (key !== pieceKey(folder, piece)) throw new Error(`${folder} is missing a piece`);
      piece++;
      yield value;
    }
  }
}
