/** Limits and timeouts of the DNS server. */

/** Maximum UDP response size for clients without EDNS (RFC 1035 section 4.2.1). */
export const UDP_PLAIN_MAX_BYTES = 512;
/** Maximum UDP response size, even if the client accepts more. It avoids IP fragmentation. */
export const UDP_MAX_BYTES = 1_232;
export const TCP_MAX_BYTES = 65_535;
/** Maximum length of a CNAME chain in one response. */
export const ALIASES_MAX_COUNT = 8;
/** Maximum number of SRV records per service. */
export const SERVICE_RECORDS_MAX_COUNT = 500;

/** TTL of the NS and SOA records, which rarely change. */
export const ZONE_TTL_S = 300;
/** SOA timers. They only matter to secondary servers, and there are none: every node has the replicated zone. */
export const SOA_REFRESH_S = 3_600;
export const SOA_RETRY_S = 600;
export const SOA_EXPIRE_S = 86_400;

/** Number of rate limit counters. Client networks are hashed to them, so networks can share one. */
export const NETWORKS_COUNT = 65_536;

export const CONNECTIONS_MAX_COUNT = 1_000;
/** Maximum number of TCP connections from one client network. */
export const CONNECTIONS_NETWORK_MAX_COUNT = 100;
export const CONNECTION_IDLE_MS = 10_000;
/** The idle timeout while more than half of `CONNECTIONS_MAX_COUNT` is in use. */
export const CONNECTION_BUSY_IDLE_MS = 1_000;
/** A TCP connection is paused while more than this many response bytes are buffered. */
export const UNSENT_MAX_BYTES = 262_144;
/** Receive buffer size of the UDP sockets, which holds queries while the process is busy. */
export const UDP_QUEUE_BYTES = 4_194_304;

/** Interval for checking the machine's addresses and retrying ports that were in use. */
export const RECONCILE_EVERY_MS = 1_000;
/**
 * How long sockets stay open after their address has left the machine. The previous holder of a virtual address
 * receives queries until clients learn of the new one, and the kernel would reject them with "port unreachable".
 */
export const REMOVED_ADDRESS_LINGER_MS = 10_000;
