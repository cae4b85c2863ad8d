/** Replaces the product's `alignedInterval`, whose one timer would be shared by all simulated threads. */
import { registerHooks } from 'node:module';

/** Applies only to modules that are loaded afterwards. */
export function replaceAlignedInterval(): void {
  registerHooks({
    resolve: (specifier, _context, next) =>
      next(specifier.endsWith('/aligned-interval.ts') ? import.meta.url : specifier),
  });
}

/** Wake-ups cost nothing in the model, so no time is better than another. */
export const nearestAlignedMs = (atMs: number): number => atMs;

export function alignedInterval(everyMs: number, run: () => void): () => void {
  const wait = (): NodeJS.Timeout =>
    setTimeout(
      () => {
        timer = wait();
        run();
      },
      everyMs - (performance.now() % everyMs),
    );
  let timer = wait();
  return () => clearTimeout(timer);
}
