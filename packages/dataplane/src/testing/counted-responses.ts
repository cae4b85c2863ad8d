/** Reads what a proxy has counted for the table of responses. */
import type { CountedResponse } from '@flotilla/shared';
import type { InProcessProxy } from './in-process-proxy.ts';

const taken = new WeakMap<InProcessProxy, CountedResponse[]>();

/** Returns all responses so far, including those that earlier calls have returned. */
export function countedResponses(proxy: InProcessProxy): CountedResponse[] {
  const all = taken.getOrInsert(proxy, []);
  all.push(...proxy.stats.listener('web').responses.take());
  return all;
}

/** Returns the counts by `BACKEND GROUP RESULT`. */
export function responseCounts(proxy: InProcessProxy): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { backend, group, result, weight } of countedResponses(proxy)) {
    const key = `${backend} ${group} ${result}`;
    counts[key] = (counts[key] ?? 0) + weight;
  }
  return counts;
}
