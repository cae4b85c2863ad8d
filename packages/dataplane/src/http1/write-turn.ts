/**
 * Batches socket writes at the end of an event loop turn, after all pending reads have been processed.
 *
 * A write wakes the receiving process. If writes are spread between reads, the receiver goes back to sleep each time.
 * Batching them saves a few percent of kernel CPU time per request.
 */

/** A batch of this size is written immediately, so that the first receivers do not wait for every read. */
const WRITES_MAX_COUNT = 64;

export interface TurnWriter {
  turnEnded(): void;
}

let waiting: TurnWriter[] = [];
let spare: TurnWriter[] = [];
let scheduled = false;

/** Schedules one call to `writer.turnEnded` after the current I/O events. */
export function atEndOfTurn(writer: TurnWriter): void {
  waiting.push(writer);
  if (waiting.length >= WRITES_MAX_COUNT) writeAll();
  else if (!scheduled) {
    scheduled = true;
    setImmediate(endTurn);
  }
}

function endTurn(): void {
  scheduled = false;
  writeAll();
}

function writeAll(): void {
  const writers = waiting;
  waiting = spare;
  for (const writer of writers) writer.turnEnded();
  writers.length = 0;
  spare = writers;
}
