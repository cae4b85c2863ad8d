/** Timeouts and limits of the CLI. Each name includes its unit. */

/** A server that does not accept the connection within this time is skipped. */
export const CONNECT_TIMEOUT_MS = 2_000;
/** A server that does not respond to `GET /live` within this time is skipped. */
export const VERIFY_TIMEOUT_MS = 5_000;
/** Longer than the API's own timeout, so that the user sees the API's more specific error. */
export const RESPONSE_TIMEOUT_MS = 65_000;
/** The response timeout grows by 1 ms for this many characters of a document. */
export const DOCUMENT_CHARS_PER_MS = 200;
/** How long a command retries while no server or leader is available. */
export const RETRY_FOR_DEFAULT_MS = 10_000;
export const RETRY_PAUSE_MS = 250;
export const DRAIN_POLL_MS = 250;
export const MAY_STOP_POLL_MS = 1_000;
export const TRACE_POLL_MS = 1_000;
/** How long a rolling restart waits for a node to come back. */
export const RESTART_WAIT_MS = 60_000;
/** How long a rolling restart waits for the BGP routes of other nodes before it gives up. */
export const ROUTES_WAIT_MS = 15_000;

/** Limits of the sample backend's `/bytes` and `/slow` endpoints and of request bodies. */
export const SAMPLE_BYTES_MAX = 1 << 30;
export const SAMPLE_CHUNK_BYTES = 65_536;
export const SAMPLE_WAIT_MAX_MS = 600_000;
export const SAMPLE_BODY_MAX_BYTES = 1 << 30;
/** Longer than any balancer's idle timeout, so that the backend never closes a keep-alive connection first. */
export const SAMPLE_KEEP_ALIVE_MS = 650_000;
export const SAMPLE_STOP_MS = 1_000;

/** How often the demo names the processes that have not become ready yet. */
export const DEMO_REMINDER_MS = 30_000;
export const DEMO_POLL_MS = 100;
export const DEMO_WATCH_MS = 1_000;
/** These two limits keep the demo's shutdown under five seconds. */
export const DEMO_DRAIN_MS = 2_500;
export const DEMO_STOP_MS = 4_200;

/** The number of revisions that a cluster retains, which is also the maximum page size. */
export const HISTORY_MAX_COUNT = 1_000;

/** How long a read waits for a quorum before it falls back to local state. */
export const QUORUM_WAIT_MS = 2_000;

/** How long a command waits for a changed pool to pass a health check, even if its first checks have failed. */
export const FIRST_CHECKS_MS = 3_000;
/** The longest wait for health checks that have neither passed nor failed, whatever their timeout. */
export const FIRST_VERDICT_MAX_MS = 60_000;
export const FIRST_CHECKS_POLL_MS = 100;

/** How long a command waits for an ordered certificate. */
export const CERTIFICATE_WAIT_MS = 120_000;

/** How often `lock` retries while another machine holds the lock. */
export const LOCK_RETRY_MS = 500;

/** The lifetime of a CA from `init` or `rotate`. */
export const AUTHORITY_DAYS = 7_300;

/** A healthy node responds within this time even if it has to wait for an unresponsive peer. */
export const FAILOVER = { repeatAfterMs: 6_000 } as const;
