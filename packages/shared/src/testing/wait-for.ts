/** Polls for a condition. Tests use this instead of sleeping for a fixed time. */
import { setTimeout as sleep } from 'node:timers/promises';

/** Ends a wait at once. For violated invariants, which must fail the test even if a later poll succeeds. */
export class FatalError extends Error {}

/**
 * Resolves with the first truthy value of `condition`. Errors other than `FatalError` count as "not yet". Rejects with
 * `what` and the last result after `timeoutMs`.
 */
export async function waitFor<T>(
  what: string,
  condition: () => T | Promise<T>,
  options: { readonly timeoutMs?: number; readonly everyMs?: number } = {},
): Promise<NonNullable<T>> {
  const startMs = performance.now();
  const deadline = startMs + (options.timeoutMs ?? 45_000);
  let last: unknown;
  for (;;) {
    try {
      const value = await condition();
      if (value) return value;
      last = value;
    } catch (error) {
      if (error instanceof FatalError) throw error;
      last = error;
    }
    if (performance.now() > deadline)
      throw new Error(`timed out waiting for ${what}; last: ${describe(last)}`, { cause: last });
    await sleep(options.everyMs ?? pauseMs(performance.now() - startMs));
  }
}

/** Backs off over time, because on two cores frequent polling would starve the code under test. */
function pauseMs(waitedMs: number): number {
  return Math.min(Math.max(10, waitedMs / 10), 200);
}

function describe(value: unknown): string {
  if (value instanceof Error) return value.message;
  return JSON.stringify(value) ?? 'undefined';
}
