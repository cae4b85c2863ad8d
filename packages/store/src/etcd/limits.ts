/**
 * Limits of the etcd client. They assume etcd's defaults (`etcd --help`); a server with lower limits returns errors.
 */

/**
 * The delay before a request is also sent to the next member. It leaves time in one call for an election or two hung
 * members.
 */
export const HEDGE_DELAY_MS = 1_000;
/** The delay after all members have been tried. An election takes one to two seconds. */
export const RETRY_PAUSE_MS = 100;
/** The backoff range for reconnecting to a member. */
export const RECONNECT_MS = { min: 100, max: 1_000 } as const;
/** The minimum time between DNS lookups. Members in containers can restart with different addresses. */
export const RESOLVE_EVERY_MS = 5_000;

/** Servers close connections that ping more than once in 5 s (`--grpc-keepalive-min-time`). */
export const PING_EVERY_MS = 10_000;
export const PING_TIMEOUT_MS = 3_000;
/** How often a watch verifies that its member is alive and has delivered all changes. */
export const CHECK_EVERY_MS = 1_000;
export const CHECK_TIMEOUT_MS = 2_000;

/**
 * The payload limit of a transaction: the server's 1.5 MiB (`--max-request-bytes`), minus space for keys and framing.
 */
export const TRANSACTION_MAX_BYTES = 1_536 * 1_024 - 32 * 1_024;
/** Two values fit into one transaction. */
export const VALUE_MAX_BYTES = 700 * 1_024;

/** The maximum size of a response, which is the gRPC default. */
export const RESPONSE_MAX_BYTES = 4 * 1_024 * 1_024;
/** The target size of a list response. */
export const LIST_BYTES = 1_024 * 1_024;
/**
 * The range of list page sizes. `min` values of the largest size fit into a response; `max` bounds the server's work.
 */
export const LIST_COUNT = { min: 4, max: 100 } as const;

export const HEARTBEAT_MS = 500;
/** Compaction removes revisions older than this. */
export const HISTORY_MS = 600_000;
/** A history older than this causes a warning. */
export const HISTORY_WARN_MS = 86_400_000;
