/** Limits of BFD sessions. */

/** Shortest transmit interval of a session that is not up (RFC 5880 section 6.8.3). */
export const IDLE_INTERVAL_MS = 1_000;
/** Each transmit interval is shortened to a random share between these (section 6.8.7). */
export const JITTER_MIN_RATIO = 0.75;
export const JITTER_MAX_RATIO = 0.9;
/** Copies of the last packet of a session. If all are lost, the router takes the silence for a failure. */
export const ADMIN_DOWN_COUNT = 3;
/** Random source ports that are tried until one is free. */
export const PORT_ATTEMPTS_COUNT = 32;
