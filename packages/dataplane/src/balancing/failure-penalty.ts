/**
 * Counts a backend's consecutive failures as extra load, because a backend that fails quickly looks idle and fast.
 *
 * The backend stays eligible, so errors that all backends share neither empty a pool nor move traffic to its backups.
 */
import type { Chooser, LoadOf } from './chooser.ts';
import type { TrackRecord } from './track-record.ts';

export interface PenaltyInputs {
  readonly loadOf: LoadOf;
  readonly records: () => readonly TrackRecord[];
  readonly nowMs: () => number;
}

/** Creates a chooser whose loads include the penalties. It reads the clock only for backends that are failing. */
export function avoidingFailures(inputs: PenaltyInputs, create: (loadOf: LoadOf) => Chooser): Chooser {
  const { loadOf, nowMs } = inputs;
  const records = inputs.records();
  const chooser = create((index) => {
    const record = records[index] as TrackRecord;
    return record.hasPenalty ? loadOf(index) + record.penaltyLoad(nowMs()) : loadOf(index);
  });
  return {
    choose(keyHash, skip) {
      const index = chooser.choose(keyHash, skip);
      // A trial may hang, so the penalty resumes before its result is known.
      if (index >= 0 && records[index]?.hasPenalty === true) records[index].postponeTrial(nowMs());
      return index;
    },
  };
}
