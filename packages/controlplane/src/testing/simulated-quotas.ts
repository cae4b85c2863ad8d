/** The tables of cluster-wide limits for a simulated node, which has only one thread. */
import { allocateQuotas, openQuotas, type Quotas } from '@flotilla/shared';

const BYTES = allocateQuotas(64).byteLength;

/**
 * V8 does not count shared memory when it decides to collect garbage, so the tables of a few thousand simulated nodes
 * would fill the machine's memory. An ordinary buffer is counted.
 */
export function simulatedQuotas(): Quotas {
  return openQuotas(new ArrayBuffer(BYTES) as unknown as SharedArrayBuffer);
}
