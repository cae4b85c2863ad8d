/** Tests which disks count as hung. */
import { expect, it } from 'vitest';
import { HangDetector } from './hang-detector.ts';

/** Runs writes of these durations without a pause, and returns each change of the result. */
function results(durationsMs: readonly number[], chunkEveryMs = Infinity): boolean[] {
  const detector = new HangDetector();
  const seen = [false];
  let finishedCount = 0;
  for (const durationMs of durationsMs) {
    for (let ageMs = 20; ageMs < durationMs; ageMs += 20) {
      if (ageMs % chunkEveryMs === 0) finishedCount++;
      detector.check(ageMs, finishedCount);
      if (seen.at(-1) !== detector.isHung) seen.push(detector.isHung);
    }
    finishedCount++;
  }
  detector.check(null, finishedCount);
  expect(detector.isHung).toBe(false);
  return seen;
}

it('does not report a slow disk as hung, even if the log waits behind the chunks of a snapshot', () => {
  expect(results([2_000, 2_000, 2_000])).toEqual([false]);
  expect(results([4_000, 4_000], 2_000)).toEqual([false]);
});

it('reports a disk as hung until a write finishes in time', () => {
  expect(results([100, 4_000, 4_000, 4_000])).toEqual([false, true]);
  expect(results([4_000, 100, 100])).toEqual([false, true, false]);
});
