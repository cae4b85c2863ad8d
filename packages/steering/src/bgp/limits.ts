/** Timeouts and limits of the BGP speaker. */

/** Maximum message size (RFC 4271 section 4.1). Extended messages (RFC 8654) are not negotiated. */
export const MESSAGE_MAX_BYTES = 4_096;
/** Maximum prefixes per UPDATE. IPv6 prefixes take 17 bytes each, which leaves room for the attributes. */
export const PREFIXES_MAX_COUNT = 128;
export const CONNECT_MAX_MS = 5_000;
/** Timeout from sending OPEN to receiving the neighbor's first KEEPALIVE. */
export const OPENING_MAX_MS = 10_000;
/** Bounds of the exponential backoff between connection attempts, before jitter. */
export const RETRY_MIN_MS = 250;
export const RETRY_MAX_MS = 5_000;
/** A session that lasts this long resets the backoff. */
export const STABLE_SESSION_MS = 10_000;
/** The session is closed if more than this is buffered because the neighbor is not reading. */
export const UNSENT_MAX_BYTES = 262_144;
/** Time allowed for sending the last message before the socket is destroyed. */
export const CLOSE_TIMEOUT_MS = 100;
/** How long routers may keep sending to an address after its route is withdrawn. */
export const WITHDRAWN_MS = 200;
/** TCP_MD5SIG_MAXKEYLEN of Linux. */
export const PASSWORD_MAX_BYTES = 80;
/**
 * Interval of router solicitations and advertisements on an unnumbered link without a session (RFC 4861: at least 3 s).
 */
export const SOLICIT_EVERY_MS = 3_000;
/** Interval of router advertisements while the session is established. */
export const ADVERTISE_EVERY_MS = 10_000;
export const DISCOVERY_POLL_MS = 200;
/** Maximum number of router advertisements read per poll. */
export const DISCOVERY_READ_MAX_COUNT = 64;
