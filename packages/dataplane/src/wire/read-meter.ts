/**
 * Counts what a thread reads from the sockets of Node.js. One turn of its event loop can read hundreds of megabytes,
 * and no timer runs meanwhile that could notice that the memory is filling up.
 */
const REPORT_EVERY_BYTES = 1_048_576;

let unreportedBytes = 0;
let report = (): void => {};

/** Sets the function that is called after each mebibyte. It runs between two reads, so it may close any connection. */
export function onBulkRead(listener: () => void): void {
  report = listener;
}

export function countRead(bytes: number): void {
  unreportedBytes += bytes;
  if (unreportedBytes < REPORT_EVERY_BYTES) return;
  unreportedBytes = 0;
  process.nextTick(report);
}
