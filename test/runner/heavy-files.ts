/**
 * Keeps the heaviest scenarios from running at the same time. Their traffic and their running nodes take CPU time for
 * as long as they last, so scenarios that slow each other down also cost more in total.
 */
import type { Cost } from './costs.ts';

const HEAVY_FROM_CPU_SECONDS = 65;
/** The average number of other files that run beside a scenario on two cores. */
const NEIGHBORS_COUNT = 2.5;

interface Queued extends Cost {
  readonly tier: string;
}

const isIntegration = ({ tier }: Queued): boolean => tier === 'integration' || tier === 'slow';
const isHeavy = (file: Queued): boolean => isIntegration(file) && file.cpuSeconds >= HEAVY_FROM_CPU_SECONDS;

/**
 * Follows each heavy file with enough lighter ones to occupy the other workers until it ends. If there are too few of
 * those, the remaining heavy files go first, because a long file must not start last.
 */
export function spreadHeavyFiles<File extends Queued>(files: readonly File[]): File[] {
  const waiting = files.filter(isHeavy);
  const queue: File[] = [];
  let [heavySeconds, gapSeconds] = [0, 0];
  for (const file of files.filter((each) => !isHeavy(each))) {
    if (isIntegration(file)) {
      const heavy = gapSeconds <= 0 ? waiting.shift() : undefined;
      if (heavy !== undefined) {
        queue.push(heavy);
        [heavySeconds, gapSeconds] = [heavy.seconds, NEIGHBORS_COUNT * heavy.seconds];
      }
      // Only the time that a light file runs beside the heavy one counts, even if it continues afterwards.
      gapSeconds -= Math.min(file.seconds, heavySeconds);
    }
    queue.push(file);
  }
  return [...waiting, ...queue];
}
