/**
 * Keeps the loading of a thread's code from leaving the process with memory that it no longer needs.
 *
 * Nearly every object that is created while modules load survives, and V8 responds by doubling the young generation
 * repeatedly. It then keeps that size, although only a high rate of writes needs it. V8 has no setting per thread, so
 * no young generation of the process grows while any thread is loading.
 */
import { flushCompileCache } from 'node:module';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { getEnvironmentData, setEnvironmentData, type Worker } from 'node:worker_threads';
import { releaseFreeMemory } from '@flotilla/native';
import { LOADING_MAX_MS } from '../limits.ts';

const LOADED_CELL = 'flotilla-loaded';
const DEFAULT_GROWTH_FACTOR = 2;
/** After loading, a thread still compiles schemas and reads its state, which leaves more free memory behind. */
const SETTLED_AFTER_MS = 5_000;

let loadingCount = 0;

const setGrowthFactor = (factor: number): void => setFlagsFromString(`--semi-space-growth-factor=${factor}`);

/**
 * Starts a thread that calls {@link finishLoading}. Use it for every start: V8's flags select the directory of the
 * compile cache, so a thread that starts with other flags would compile everything again.
 */
export function spawnCompactly(spawn: () => Worker, maxMs = LOADING_MAX_MS): Worker {
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  setEnvironmentData(LOADED_CELL, cell);
  loadingCount++;
  setGrowthFactor(1);
  void Promise.resolve(Atomics.waitAsync(cell, 0, 0, maxMs).value).then(() => {
    releaseFreeMemory();
    if (--loadingCount > 0) return;
    setGrowthFactor(DEFAULT_GROWTH_FACTOR);
    setTimeout(releaseFreeMemory, SETTLED_AFTER_MS).unref();
  });
  return spawn().once('exit', () => Atomics.notify(cell, 0));
}

/**
 * Shrinks the main thread's heap once after the start. That thread allocates so little that V8 would never do it, and
 * neither requests nor Raft wait for it. It needs the flags of `setCollectorFlags`.
 */
export function shrinkMainHeapLater(): void {
  const collect = runInNewContext('gc') as NodeJS.GCFunction;
  setTimeout(() => collect({ type: 'major', flavor: 'last-resort' }), SETTLED_AFTER_MS).unref();
}

/** Called by each thread once its modules are loaded, and before it has work that must not be delayed. */
export function finishLoading(): void {
  // Node.js would otherwise hold a copy of all compiled code until the thread exits, and lose it in a crash.
  flushCompileCache();
  const cell = getEnvironmentData(LOADED_CELL);
  if (cell instanceof Int32Array) Atomics.notify(cell, 0);
}
