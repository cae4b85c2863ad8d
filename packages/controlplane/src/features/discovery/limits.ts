/** The limits and timeouts of backend discovery through DNS. */

/** Maximum number of concurrent DNS lookups for backend discovery. */
export const LOOKUPS_CONCURRENT_MAX = 32;
/** Timeout for one query to one DNS server, and the number of attempts. */
export const LOOKUP_TIMEOUT_MS = 2_000;
export const LOOKUP_ATTEMPTS_COUNT = 2;
/** A pool is reported as out of date if its lookup has not ended this long after it was due. */
export const LOOKUP_OVERDUE_MS = 30_000;
/** Maximum number of SRV targets that one lookup resolves, in total and concurrently. */
export const LOOKUP_TARGETS_MAX = 1_000;
export const LOOKUP_TARGETS_CONCURRENT = 16;

/** The pause between two lookups of Docker's containers. Docker needs longer to stop one and start another. */
export const DOCKER_LOOKUP_PAUSE_MS = 250;
/** Failed connections cause at most one lookup of a name in this time. */
export const FAILURE_LOOKUP_PAUSE_MS = 1_000;
/**
 * If addresses have returned after an absence, missing addresses are kept for this multiple of that absence, up to a
 * maximum.
 */
export const ABSENCE_GRACE_RATIO = 3;
export const ABSENCE_GRACE_MAX_MS = 1_800_000;
/** An answer of this size may have been cut. The DNS of AWS returns at most this many addresses. */
export const CUT_ANSWER_MIN_COUNT = 8;
/** A cache rounds a TTL to seconds, so it may repeat an answer for this much longer. */
export const TTL_MARGIN_MS = 1_000;
/** A DNS name is reported as failing after this long without an answer. */
export const NAME_ERROR_AFTER_MS = 10_000;
