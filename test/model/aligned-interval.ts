/** Replaces the product's `alignedInterval`, whose one timer would be shared by all simulated threads. */
import { registerHooks } from 'node:module';

/** Applies only to modules that are loaded afterwards. */
export function replaceAlignedInterval(): void {
  registerHooks({
    resolve: (specifier, _context, next) =>
      next(specifier.endsWith('/aligned-interval.ts') ? import.meta.url : specifier),
  });
}

/** The model has no shared timer, so no time is near one of its wake-ups. */
export const nearestAlignedMs = (): number => Infinity;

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
