/**
 * Every bound of the HTTP engine that is not a setting, with its unit in its name.
 *
 * They exist so that no peer, client or backend, decides how much memory or time it takes from this thread.
 */

/** A request or response head, start line included. */
export const HEAD_MAX_BYTES = 32_768;
/** Fields of one head. */
export const FIELDS_MAX_COUNT = 128;
export const TARGET_MAX_BYTES = 16_384;
/** Longest method name that is passed on; a longer one is 501. */
export const METHOD_MAX_BYTES = 64;
/** Hexadecimal digits of a chunk size, with the zeros that some write before it. */
export const CHUNK_SIZE_MAX_DIGITS = 16;
/** Chunk extensions are dropped, but reading past them is not free: so much more of them than of content, in one body. */
export const CHUNK_EXTENSIONS_MAX_BYTES = 16_384;
export const TRAILERS_MAX_BYTES = 16_384;
/** Digits of a Content-Length: 15 of them stay an exact integer. */
export const CONTENT_LENGTH_MAX_DIGITS = 15;

/** Up to here a head and its body travel as one Latin-1 string: node writes that from the stack, without a copy on the heap. */
export const COALESCE_MAX_BYTES = 16_384;
/** A span of a body above this stays a buffer: as text it would be copied three times. */
export const SPAN_AS_TEXT_MAX_BYTES = 4_096;
/** Unsent bytes of one socket above which its source is paused. */
export const BACKPRESSURE_BYTES = 262_144;
/** Pipelined bytes behind the running request above which the client is paused. */
export const PIPELINE_BUFFER_MAX_BYTES = 65_536;
/** A request body is kept for another try up to here. */
export const REPLAY_MAX_BYTES = 65_536;
/** Whether a kept connection still leads to its backend is looked at after 1 ms, then half as often each time, down to this. */
export const ARRIVAL_LOOK_MAX_MS = 256;

/**
 * An answer can overtake its request: many clients send a whole body before they look for one, and a reset would take it from them. So the
 * rest is read and thrown away until the client has been silent for this long, or went on for that long or that much.
 */
export const LINGER_MAX_MS = 2_000;
export const LINGER_TOTAL_MAX_MS = 30_000;
export const LINGER_MAX_BYTES = 67_108_864;
/** Most idle connections kept to one backend by one thread. */
export const UPSTREAM_IDLE_MAX_COUNT = 1_024;
/** A connection that was used within this time is not closed for being idle: servers wait for seconds. */
export const UPSTREAM_RECENT_MS = 1_000;
/** How often a queue looks for slots that other threads have freed. */
export const QUEUE_POLL_MS = 20;
/** After this time without the end of its response, a client that sent FIN is probed: see `downstream/half-close.ts`. */
export const HALF_CLOSE_PROBE_MS = 200;
/** How often a pool looks for idle connections that are too old. */
export const UPSTREAM_SWEEP_MS = 500;
/** How often the name of a backend to which connections are kept is looked up, as HAProxy does … */
export const NAME_REFRESH_MS = 10_000;
/** … and how many names at once. */
export const NAME_LOOKUPS_MAX_COUNT = 1;
/** A backend that refuses connections is tried again this often while requests wait for it. */
export const KNOCK_MS = 50;
/** Requests waiting for a connection where the pool sets no bound itself. */
export const PENDING_DEFAULT_MAX_COUNT = 1_024;
/** A backend that refused a connection is passed over for this long where another can serve. */
export const SUSPECT_MS = 2_000;
/** A backend that answered with HTTP/1.0 is spared what that does not know for this long. */
export const HTTP10_REMEMBERED_MS = 60_000;
/** Requests that we failed get a line of the access log where the listener logs none, so many a second. */
export const FAULTS_LOGGED_PER_SECOND_COUNT = 10;
/** Failed requests that one thread reports for `flotilla failures`. */
export const FAILURES_REPORTED_PER_SECOND_COUNT = 100;
/** Backends whose counters go into one message to the control thread. */
export const STATS_PART_BACKENDS_COUNT = 256;
/** Requests of one proxy thread that become spans, whatever their clients ask for. */
export const SPANS_PER_SECOND_COUNT = 500;
/** Interim (1xx) responses to one request. */
export const INTERIM_MAX_COUNT = 32;
/** Our own name in Via this many times: the request goes in circles. */
export const LOOP_MAX_HOPS = 4;
/** Window of the retry budget. */
export const RETRY_BUDGET_WINDOW_MS = 10_000;
/** Datagrams that one socket reads before the other sockets get their turn. */
export const UDP_READS_PER_TURN_COUNT = 32;
/** Replies that wait while the send buffer of a UDP socket is full. Further ones are dropped. */
export const UDP_SEND_QUEUE_BYTES = 4_194_304;
export const UDP_SEND_RETRY_MS = 1;
