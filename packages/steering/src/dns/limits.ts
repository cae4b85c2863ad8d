/** Bounds of the DNS server. */

/** RFC 1035 section 4.2.1: for clients that do not say what they take. */
export const UDP_PLAIN_MAX_BYTES = 512;
/** What passes all networks in one piece, whatever the client takes. */
export const UDP_MAX_BYTES = 1_232;
export const TCP_MAX_BYTES = 65_535;
/** Aliases that one answer follows from name to name. */
export const ALIASES_MAX_COUNT = 8;
/** SRV records of one service. */
export const SERVICE_RECORDS_MAX_COUNT = 500;

/** Name servers and the SOA record hardly change. */
export const ZONE_TTL_S = 300;
/** For secondaries, of which there are none: all nodes have the zone by other means. */
export const SOA_REFRESH_S = 3_600;
export const SOA_RETRY_S = 600;
export const SOA_EXPIRE_S = 86_400;

/** Client networks whose answers are counted apart; others share a counter with one of them. */
export const NETWORKS_COUNT = 65_536;

export const CONNECTIONS_MAX_COUNT = 1_000;
/** Of one client network. */
export const CONNECTIONS_NETWORK_MAX_COUNT = 100;
export const CONNECTION_IDLE_MS = 10_000;
/** Where more than half of all connections are taken. */
export const CONNECTION_BUSY_IDLE_MS = 1_000;
/** Answers that a client does not take pile up to this. */
export const UNSENT_MAX_BYTES = 262_144;
/** For the sockets of UDP: what comes in while the process is busy. */
export const UDP_QUEUE_BYTES = 4_194_304;

/** How often the addresses of the machine are looked up, and ports that were taken are tried again. */
export const LOOK_EVERY_MS = 1_000;
/**
 * How long sockets stay open after their address has left the machine. The previous holder of a virtual address receives
 * queries until clients learn of the new one, and the kernel would reject them with "port unreachable".
 */
export const REMOVED_ADDRESS_LINGER_MS = 10_000;
