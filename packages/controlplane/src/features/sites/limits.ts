/** Limits and timeouts of sites. Those that end in `_INTERVALS` are multiples of `steering.dns.sites.intervalMs`. */

export const TICK_MS = 250;
/** A report or a failed check counts for this long. */
export const FRESH_INTERVALS = 3;
/** A site or an address is down only if it was still unreachable this long after its last success. */
export const FAILURE_INTERVALS = 2.25;
/** A site that is known to run gets this much longer, so that a busy one can move an address or open a listener. */
export const GAP_EXTRA_MS = 3_000;
/** Over a working link, the next report arrives within this time. */
export const NEXT_REPORT_INTERVALS = 1.5;
/** The DNS server reports its counters this often. */
export const QUERY_COUNT_DELAY_MS = 1_000;
/** A request for a report may need three round trips between continents. */
export const REPORT_TIMEOUT_INTERVALS = 2;
export const CONNECT_TIMEOUT_INTERVALS = 0.9;
/** The longest wait for the first reports after a start or a pause, and for new ones before a drain. */
export const SETTLE_MAX_MS = 2_000;
/** A longer time between two ticks means that the node was paused or blocked. */
export const STALL_MIN_MS = 1_000;
/** How long the report thread vouches for a control thread that is blocked, as Raft's heartbeat thread does. */
export const STALL_MAX_MS = 10_000;
/** Two of the longest intervals. It must be shorter than the time for which an ACME order waits for its own nodes. */
export const CHALLENGE_WAIT_MAX_MS = 22_000;

/** Enough for a redirect to HTTPS and one to the canonical host, with one to spare. */
export const REDIRECTS_MAX_COUNT = 3;
/** How many names each kind of warning lists. */
export const NAME_WARNINGS_MAX_COUNT = 5;

export const REPORT_PATH = '/v1/site-report';
/** Names the site of the node that requests a report. */
export const READER_HEADER = 'flotilla-site';
export const SECRET_MIN_CHARS = 16;
export const MESSAGE_MAX_BYTES = 4_194_304;
export const HANDSHAKES_MAX_COUNT = 256;
export const HANDSHAKE_TIMEOUT_MS = 5_000;
/** Longer than the longest interval, so that connections between sites stay open. */
export const KEEP_ALIVE_MS = 30_000;
export const REASON_MAX_CHARS = 200;
