/** Divides long work on the control thread into slices. */
import { setImmediate as nextTurn } from 'node:timers/promises';

/** Returns a function that lets other work run once the current slice is used up. */
export function slicer(sliceMs = 20): () => Promise<void> {
  let endMs = performance.now() + sliceMs;
  return async () => {
    if (performance.now() < endMs) return;
    await nextTurn();
    endMs = performance.now() + sliceMs;
  };
}
