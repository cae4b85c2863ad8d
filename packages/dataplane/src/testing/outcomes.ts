/** Reads the outcomes that an in-process proxy has counted. */
import type { InProcessProxy } from './in-process-proxy.ts';

const repeated = (text: string, count: number): string[] => new Array<string>(count).fill(text);

/** Lists each attempt, each failure that a client saw, and each failure that was retried, in alphabetical order. */
export function countedOutcomes(proxy: InProcessProxy): Record<'attempts' | 'failed' | 'retried', string[]> {
  const { attempts = [], failures = [] } = proxy.stats.snapshot();
  const failed = (wanted: boolean): string[] =>
    failures.flatMap(([, , , outcome, isRetried, count]) => (isRetried === wanted ? repeated(outcome, count) : []));
  return {
    attempts: attempts.flatMap(([, , outcome, count]) => repeated(outcome, count)).sort(),
    failed: failed(false).sort(),
    retried: failed(true).sort(),
  };
}
