/**
 * Keeps a worker from carrying the garbage of one test file into the next. Starting a program copies the worker's page
 * tables while its event loop stands still, so a large worker slows down every test that runs `ip`, `nft` or `git`.
 */
import { Session } from 'node:inspector/promises';
import { releaseFreeMemory } from '@flotilla/native';

/** A full collection takes a few tenths of a second, which a smaller gain would not repay. */
const GROWTH_MAX_BYTES = 150 * 1024 * 1024;

let baselineBytes = process.memoryUsage.rss();

/** Returns unused memory to the system if the worker has grown much since that was last done. */
export async function shrinkWorker(): Promise<void> {
  if (process.memoryUsage.rss() - baselineBytes < GROWTH_MAX_BYTES) return;
  // `--expose-gc` would be simpler, but V8's flags select the compile cache, which workers share with their children.
  const inspector = new Session();
  inspector.connect();
  await inspector.post('HeapProfiler.collectGarbage');
  inspector.disconnect();
  releaseFreeMemory();
  baselineBytes = process.memoryUsage.rss();
}
