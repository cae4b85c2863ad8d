/** Fixed limits of listeners, threads and stream proxying. */

/** Jitter for maxConnectionAgeMs, so that clients that connected together do not reconnect together. */
export const CONNECTION_AGE_JITTER_RATIO = 0.1;
/**
 * During a drain, connections close after being idle for a second. At this fraction of the deadline, all remaining idle
 * connections are closed, so that the deadline cuts only requests in progress.
 */
export const DRAIN_CLOSE_IDLE_RATIO = 0.75;
/** How long the connections of a removed listener have to finish. */
export const REMOVED_LISTENER_DEADLINE_MS = 30_000;
/** How long a replaced wildcard socket stays open, so that its pending handshakes can complete. */
export const REPLACED_SOCKET_LINGER_MS = 4_000;
/** Maximum size of a PROXY v1 header, from the specification. */
export const PROXY_V1_MAX_BYTES = 107;
/** Maximum size of a PROXY v2 header with extensions. Real headers are much smaller. */
export const PROXY_V2_MAX_BYTES = 4_096;
/** Maximum size of a ClientHello. Typical ones are 0.5 to 2 KiB, but a ticket contains the client's certificate. */
export const CLIENT_HELLO_MAX_BYTES = 65_536;
/** Bounds the work for a ClientHello in tiny records, which are parsed again whenever more bytes arrive. */
export const CLIENT_HELLO_RECORDS_MAX_COUNT = 2_800;
/** How often a stream checks that its backend is still up, if the pool sets `closeWhenDown`. */
export const BACKEND_POLL_MS = 500;
/** A UDP session is established if it has had a reply and carries a datagram at this age. It is then never evicted. */
export const UDP_ESTABLISHED_MS = 2_000;
/** Maximum number of a node's UDP sessions that are not established. Linux has 28,232 ephemeral ports by default. */
export const UDP_EVICTABLE_MAX_COUNT = 16_384;
/** The fractions of the limit of open files for those sessions, and for all UDP sockets to backends. */
export const UDP_EVICTABLE_FILES_RATIO = 0.5;
export const UDP_SOCKETS_FILES_RATIO = 0.85;
/** Maximum memory per thread for datagrams whose socket is still connecting, and the estimated overhead of each. */
export const UDP_WAITING_MAX_BYTES = 8_388_608;
export const UDP_WAITING_ENTRY_BYTES = 256;
/** Guards count a session as failed if an expected reply takes longer. It is the usual timeout of DNS clients. */
export const UDP_REPLY_DUE_MS = 5_000;
/** How long a replaced UDP socket stays open for queued datagrams and outstanding replies. */
export const UDP_LINGER_MS = 5_000;
/** How long one-way datagrams share a socket. Its successor resolves the backend's name again. */
export const UDP_SHARED_SOCKET_MS = 30_000;
/** How long new UDP sockets share the result of a name lookup. */
export const UDP_LOOKUP_CACHE_MS = 1_000;
/** How long new UDP sockets avoid an address of a backend's name after an ICMP error. */
export const UDP_UNREACHABLE_MS = 60_000;
/** Access log lines and spans are sent to the control thread in batches of this size. */
export const TEXT_BATCH_CHARS = 65_536;
export const TEXT_BATCH_FLUSH_MS = 100;
/** Retry interval for ports that could not be bound. */
export const REBIND_MS = 2_000;
/** Ports that are opened or closed in one turn of the event loop, which takes a few milliseconds. */
export const PORTS_PER_TURN_COUNT = 32;
/** Bind errors that are logged for one change of the listeners. All ports of a range often fail for the same reason. */
export const BIND_ERRORS_LOGGED_MAX_COUNT = 16;
/** Minimum interval between outlier proposals for a backend, per thread. */
export const OUTLIER_REPORT_MS = 1_000;
/** Size of a listener's TLS context cache in each thread. A context takes about 1 ms to create and uses 50 KiB. */
export const TLS_CONTEXTS_MAX_COUNT = 2_000;
/** A backend that closes a connection of this age, on which neither side has sent anything, has an idle timeout. */
export const UNUSED_STREAM_MS = 1_000;
