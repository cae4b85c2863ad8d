/** Limits of BFD sessions. */

/** Shortest transmit interval of a session that is not up (RFC 5880 section 6.8.3). */
export const IDLE_INTERVAL_MS = 1_000;
/** Jitter: each transmit interval is multiplied by a random factor in this range (section 6.8.7). */
export const JITTER_MIN_RATIO = 0.75;
export const JITTER_MAX_RATIO = 0.9;
/** How many times the final AdminDown packet is sent. If all copies are lost, the router detects a failure. */
export const ADMIN_DOWN_COUNT = 3;
/** How many random source ports are tried before giving up. */
export const PORT_ATTEMPTS_COUNT = 32;
