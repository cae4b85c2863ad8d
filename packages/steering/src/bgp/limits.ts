/** Bounds of the BGP speaker. */

/** RFC 4271 section 4.1. Longer messages would have to be agreed on (RFC 8654). */
export const MESSAGE_MAX_BYTES = 4_096;
/** Prefixes in one UPDATE: of IPv6, 17 bytes each, with attributes to spare. */
export const PREFIXES_MAX_COUNT = 128;
export const CONNECT_MAX_MS = 5_000;
/** From our OPEN to the first KEEPALIVE of the neighbor. */
export const OPENING_MAX_MS = 10_000;
/** Pause before the next attempt: doubles from one to the other, with a random part. */
export const RETRY_MIN_MS = 250;
export const RETRY_MAX_MS = 5_000;
/** A session that lasted so long starts with the shortest pause when it ends. */
export const LASTED_MS = 10_000;
/** A neighbor that does not take what we send lets it pile up to this. */
export const UNSENT_MAX_BYTES = 262_144;
/** For the last message to leave before the socket is destroyed. */
export const GOODBYE_MAX_MS = 100;
/** Routers send to an address for so long at most after its route was withdrawn. */
export const WITHDRAWN_MS = 200;
/** TCP_MD5SIG_MAXKEYLEN of Linux. */
export const PASSWORD_MAX_BYTES = 80;
/** Router solicitations and advertisements on an unnumbered link without a session (RFC 4861: at least 3 s). */
export const SOLICIT_EVERY_MS = 3_000;
/** Router advertisements while the session is established. */
export const ADVERTISE_EVERY_MS = 10_000;
export const DISCOVERY_POLL_MS = 200;
/** Advertisements that are read per poll. */
export const DISCOVERY_READ_MAX_COUNT = 64;
