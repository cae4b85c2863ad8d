/**
 * Collects the garbage of large changes in the control thread. V8 waits until a heap has grown to several times its live
 * size, which a small node cannot afford. On a large node, V8 always comes first.
 */
import { getHeapStatistics } from 'node:v8';
import { releaseFreeMemory } from '@flotilla/native';

/** The part of the memory limit that garbage may take. */
const GARBAGE_RATIO = 1 / 16;

function usedBytes(): number {
  const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
  return heap + external;
}

/** Returns the function to call regularly. It does nothing unless `gc` is exposed, as it is in a node's threads. */
export function garbageCollector(limitBytes: number): () => void {
  let lowestBytes = usedBytes();
  return () => {
    const bytes = usedBytes();
    lowestBytes = Math.min(lowestBytes, bytes);
    if (bytes - lowestBytes < limitBytes * GARBAGE_RATIO) return;
    globalThis.gc?.();
    releaseFreeMemory();
    lowestBytes = usedBytes();
  };
}
