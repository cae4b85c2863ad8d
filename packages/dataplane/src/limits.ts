/**
 * Fixed limits of the HTTP engine. Each name ends with its unit.
 *
 * They keep a client or backend from consuming unbounded memory or time on a proxy thread.
 */

/** Maximum size of a request or response head, including the start line, unless the listener has `maxHeaderBytes`. */
export const HEAD_MAX_BYTES = 32_768;
/** The largest `maxHeaderBytes`, plus room for the headers that the proxy adds. */
export const HEAD_CEILING_BYTES = 262_144 + HEAD_MAX_BYTES;
/** Maximum number of header fields in a message. */
export const FIELDS_MAX_COUNT = 128;
export const TARGET_MAX_BYTES = 16_384;
/** Maximum length of a method name. A longer one gets a 501 response. */
export const METHOD_MAX_BYTES = 64;
/** Maximum number of hex digits in a chunk size, including leading zeros. */
export const CHUNK_SIZE_MAX_DIGITS = 16;
/** Chunk extensions are discarded but cost time to parse. In one body, they may exceed the content by this much. */
export const CHUNK_EXTENSIONS_MAX_BYTES = 16_384;
export const TRAILERS_MAX_BYTES = 16_384;
/** Maximum number of digits in Content-Length. Any 15-digit number is a safe integer. */
export const CONTENT_LENGTH_MAX_DIGITS = 15;

/** Up to this size, head and body are written as one Latin-1 string, at the end of the turn. */
export const COALESCE_MAX_BYTES = 16_384;
/** Body fragments above this size stay buffers, because converting them to strings would copy them three times. */
export const SPAN_AS_TEXT_MAX_BYTES = 4_096;
/** Backpressure threshold: when a Node.js socket has more unsent bytes than this, its source is paused. */
export const BACKPRESSURE_BYTES = 262_144;
/** The same while memory is low. Below this size, a Node.js socket would not emit `drain`. */
export const THROTTLED_BACKPRESSURE_BYTES = 65_536;
/** The same for a native wire, which queues only if the kernel's buffer is full, and that holds enough. */
export const NATIVE_BACKPRESSURE_BYTES = 4_096;
/** The client is paused when more pipelined bytes than this are buffered behind the current request. */
export const PIPELINE_BUFFER_MAX_BYTES = 65_536;
/** Request bodies up to this size are buffered for retries. */
export const REPLAY_MAX_BYTES = 65_536;
/** Further small parts of a body are joined, because each part costs over 100 bytes wherever it waits. */
export const SEPARATE_PARTS_MAX_COUNT = 16;
/** Delivery on a reused connection is checked after 1 ms, and the interval then doubles up to this maximum. */
export const DELIVERY_POLL_MAX_MS = 256;

/**
 * Lingering close. A response may be sent before the request is complete, but many clients read it only after sending
 * the whole body, and a reset would discard it. So the rest of the body is read and dropped until the client has been
 * idle for LINGER_MAX_MS or reaches the total time or size limit.
 */
export const LINGER_MAX_MS = 2_000;
export const LINGER_TOTAL_MAX_MS = 30_000;
export const LINGER_MAX_BYTES = 67_108_864;
/** Maximum number of idle connections per backend and thread. */
export const UPSTREAM_IDLE_MAX_COUNT = 1_024;
/** A backend is assumed not to close a connection used this recently, since idle timeouts are several seconds. */
export const UPSTREAM_RECENT_MS = 1_000;
/** How often a queue polls for slots that other threads have freed. */
export const QUEUE_POLL_MS = 20;
/** A client that sent FIN is probed if its response is not complete by then. See `downstream/half-close.ts`. */
export const HALF_CLOSE_PROBE_MS = 200;
/** How often a pool checks for expired idle connections. */
export const UPSTREAM_SWEEP_MS = 500;
/** How often the host name of a backend with pooled connections is resolved again. HAProxy uses the same interval. */
export const NAME_REFRESH_MS = 10_000;
/** Maximum number of concurrent DNS lookups for these refreshes. */
export const NAME_LOOKUPS_MAX_COUNT = 1;
/** How often a backend that refuses connections is probed while requests wait for it. */
export const RECONNECT_PROBE_MS = 50;
/** Maximum number of requests that wait for a connection, unless the pool sets its own limit. */
export const PENDING_DEFAULT_MAX_COUNT = 1_024;
/** A backend that refused a connection is skipped for this long if another one is available. */
export const SUSPECT_MS = 2_000;
/** After an HTTP/1.0 response, HTTP/1.1 features are not used with that backend for this long. */
export const HTTP10_REMEMBERED_MS = 60_000;
/** After this time, WebSockets try HTTP/2 again with a backend that lacked RFC 8441, since it may have been replaced. */
export const NO_WEBSOCKETS_REMEMBERED_MS = 10_000;
/** For this long, no TLS session is offered to a backend that has failed a handshake with one. */
export const RESUMPTION_PAUSE_MS = 60_000;
/** A client that leaves after it has waited this long for a response has given up, rather than changed its mind. */
export const GAVE_UP_AFTER_MS = 1_000;
/** Rate limit for logging failures to the access log on listeners that have access logging off. */
export const ERRORS_LOGGED_PER_SECOND_COUNT = 10;
/** Rate limit per thread for reporting failed requests to `flotilla failures`. */
export const FAILURES_REPORTED_PER_SECOND_COUNT = 100;
/** Maximum number of backends whose counters are sent in one message to the control thread. */
export const STATS_PART_BACKENDS_COUNT = 256;
/** The same for routes. */
export const STATS_PART_ROUTES_COUNT = 256;
/** How often the counters of removed backends are freed. They stay at least this long, so that charts include them. */
export const STATS_PRUNE_MS = 60_000;
/** Rate limit per thread for trace spans, even if clients request sampling. */
export const SPANS_PER_SECOND_COUNT = 500;
/** Maximum number of interim (1xx) responses to one request. */
export const INTERIM_MAX_COUNT = 32;
/** A request is considered a loop if Via contains this proxy's name this many times. */
export const LOOP_MAX_HOPS = 4;
/** Window of the retry budget. */
export const RETRY_BUDGET_WINDOW_MS = 10_000;
/** While a guard is watching, the open requests are checked this often for a stall. */
export const STALLED_CHECK_MS = 1_000;
