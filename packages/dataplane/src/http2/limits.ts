/** The fixed limits of the HTTP/2 implementation. Limits shared with HTTP/1.1 are in `../limits.ts`. */

/** The largest frame accepted or sent. This is the protocol default, so it is not advertised. */
export const FRAME_MAX_BYTES = 16_384;
/** The initial receive window of a stream: how much a peer may send before we have forwarded it. */
export const STREAM_WINDOW_BYTES = 131_072;
/** The size to which the receive window of a stream can grow. */
export const STREAM_WINDOW_MAX_BYTES = 8_388_608;
/** The total growth of the stream windows of a client connection, so that it cannot take the whole memory budget. */
export const CLIENT_WINDOW_GROWTH_MAX_BYTES = 8_388_608;
/** The receive window of a connection. It is replenished on arrival, so that one stream cannot block the others. */
export const CONNECTION_WINDOW_BYTES = 33_554_432;
/** With stream windows of the initial size, this limits the buffered input of a connection to 16 MiB. */
export const CONCURRENT_STREAMS_MAX_COUNT = 128;
/** How many closed streams are remembered in order to handle late frames. */
export const CLOSED_STREAMS_COUNT = 128;
/** The stream limit assumed for a backend that has not advertised one. */
export const UPSTREAM_STREAMS_DEFAULT_COUNT = 100;
/** A compressed header block may be this many times as large as the limit of its header list. */
export const HEADER_BLOCK_RATIO = 2;
/** A header block may have one frame for this much of that limit: 16 by default. */
export const HEADER_BYTES_PER_FRAME = 2_048;
/** The size of the HPACK table in each direction. This is the protocol default. */
export const HEADER_TABLE_BYTES = 4_096;
/** A stream's source is paused if the stream has more unsent bytes than this. */
export const STREAM_PENDING_BYTES = 65_536;
/** Streams stop sending if their connection has this many unsent bytes. */
export const OUTPUT_HIGH_BYTES = 262_144;
/** A connection is closed if it has more unsent bytes than this, which means that the peer is not reading. */
export const OUTPUT_MAX_BYTES = 4_194_304;

/** The burst limit for control frames, such as PING, SETTINGS, PRIORITY and empty DATA. */
export const CONTROL_BURST_COUNT = 1_000;
/** The refill rates of the control frame budget, per second and per message. */
export const CONTROL_PER_SECOND_COUNT = 100;
export const CONTROL_PER_MESSAGE_COUNT = 10;
/**
 * Messages can raise the budget to this. If thousands of streams are refused or cancelled at once, the late frames of
 * all of them arrive together.
 */
export const CONTROL_EARNED_MAX_COUNT = 20_000;
/**
 * Limits for requests that a client cancels after they were started and before their response (CVE-2023-44487). Beyond
 * them, the connection's new requests wait.
 */
export const CANCEL_BURST_COUNT = 200;
export const CANCEL_PER_SECOND_COUNT = 1_000;
/** Limits for streams that are refused, or cancelled while they wait. Only their headers were decoded. */
export const UNSTARTED_BURST_COUNT = 10_000;
export const UNSTARTED_PER_SECOND_COUNT = 5_000;
/**
 * A backend connection gets no new requests after this many were cancelled on it. Servers limit the resets of a
 * connection too, and closing it would fail the requests of other clients.
 */
export const UPSTREAM_CANCELS_MAX_COUNT = 100;
/** Limits for streams that a client provokes us to reset by violating the protocol (CVE-2025-8671). */
export const RESET_BURST_COUNT = 200;
export const RESET_PER_SECOND_COUNT = 50;

/** How long to wait for the PING acknowledgment after the first GOAWAY before sending the final one. */
export const GOAWAY_NOTICE_MS = 1_000;
/** How often a connection checks its timeouts. */
export const WATCH_MS = 1_000;
/** A backend that left a request unanswered must acknowledge a PING within this time, or its connection is replaced. */
export const PROBE_TIMEOUT_MS = 2_000;
