/** A test thread that reads pins in a tight loop and counts torn and missed reads. */
import { parentPort, workerData } from 'node:worker_threads';
import { PinReader } from '../pin-reader.ts';

const READS = 1_000_000;
/** Long enough that a preempted writer is never presumed dead. */
const WRITER_TIMEOUT_MS = 60_000;
const { memory, keys } = workerData as { readonly memory: SharedArrayBuffer; readonly keys: number };
const reader = new PinReader(memory, WRITER_TIMEOUT_MS);
let torn = 0;
let missed = 0;
for (let n = 0; n < READS; n += 1) {
  const pin = reader.get('p', `kept-${n % keys}`, 0);
  if (pin === null) missed += 1;
  else if (pin.backend !== pin.revision || pin.expiresS !== pin.revision + 1) torn += 1;
}
parentPort?.postMessage({ reads: READS, torn, missed });
