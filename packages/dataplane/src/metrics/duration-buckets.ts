/** The buckets of all duration histograms. */
import { DURATION_BUCKETS_SECONDS } from '@flotilla/shared';

const BOUNDS_MS = DURATION_BUCKETS_SECONDS.map((seconds) => seconds * 1000);

/** Lower statuses denote upgrades (101) and layer 4 streams (0), whose duration depends on the client. */
export const FINAL_STATUS_MIN = 200;

export function bucketOf(durationMs: number): number {
  let bucket = 0;
  while (bucket < BOUNDS_MS.length && durationMs > (BOUNDS_MS[bucket] as number)) bucket++;
  return bucket;
}
