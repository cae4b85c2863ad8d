/** The budgets and timeouts of load sharing. The README of this folder states the resulting cost. */

/** The budgets of one node, summed over its peers. */
export const MESSAGES_PER_MS = 0.2;
export const COUNTS_PER_MS = 5;
export const SCANNED_SLOTS_PER_MS = 400;
/** The mean time between two messages to a peer. After a quiet period, a burst may follow without pauses. */
export const PAUSE_MIN_MS = 12.5;
export const BURST_MESSAGES_COUNT = 4;

export const SAMPLE_MS = 100;
/** What stays open for this long counts as a long-lived connection. */
export const LASTING_MS = 1_000;
export const HEARTBEAT_MS = 300;
export const PEER_TIMEOUT_MS = 1_000;
/** The proxy threads ignore the peers' counts if the control thread is blocked for this long. */
export const LEASE_MS = 500;
