/** What the threads of a node share about its memory. */

/** The steps that a node takes as its memory runs out. Each includes the previous ones. */
export const MEMORY_PRESSURES = ['none', 'uncompressed', 'slowed', 'refusing'] as const;
export type MemoryPressure = (typeof MEMORY_PRESSURES)[number];

/** Each proxy thread writes only its own element of each array. */
export interface MemoryReports {
  /** The thread's buffers, reservations and TLS sessions. */
  readonly heldBytes: Float64Array;
  /** Indexes into {@link MEMORY_PRESSURES}. */
  readonly steps: Uint8Array;
}

export const allocateMemoryReports = (threadCount: number): MemoryReports => ({
  heldBytes: new Float64Array(new SharedArrayBuffer(threadCount * Float64Array.BYTES_PER_ELEMENT)),
  steps: new Uint8Array(new SharedArrayBuffer(threadCount)),
});

/** Counts a node's client connections and its requests to backends. Most of them have a socket of their own. */
export function countOpenItems({
  connections,
  inFlight,
}: Record<'connections' | 'inFlight', SharedArrayBuffer>): number {
  let total = 0;
  for (const counts of [new Int32Array(connections), new Int32Array(inFlight)])
    for (let at = 0; at < counts.length; at++) total += counts[at] as number;
  return total;
}
