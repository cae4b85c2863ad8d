/** The limits of blocks. The state machine enforces them, so a change needs a feature level. */

export const BLOCKS_MAX_COUNT = 100_000;
/** Applying this many addresses blocks the control thread for well under a heartbeat interval. */
export const BLOCK_BATCH_MAX_COUNT = 5_000;
export const BLOCK_MIN_MS = 1_000;
export const BLOCK_MAX_MS = 365 * 86_400_000;
/** Each row of a snapshot repeats the reason. */
export const BLOCK_REASON_MAX_CHARS = 100;
/** The length of an IPv6 address with an IPv4 suffix and a prefix length. */
export const BLOCK_ADDRESS_MAX_CHARS = 49;
