/** The limits and timeouts of session pinning. */

/** Pins that arrive within this time are committed together. The proxy threads batch them for the same time first. */
export const PIN_BATCH_MS = 4;
/**
 * Maximum pins per command. Keeps even unoptimized code from blocking the event loop for more than a few tens of
 * milliseconds.
 */
export const PIN_BATCH_MAX = 1_024;
/** Maximum number of pin commands in flight. */
export const PIN_COMMANDS_MAX = 8;
/** Maximum number of queued pins. Beyond it only required pins are accepted, up to twice this number. */
export const PIN_QUEUE_MAX = 32_768;
/** Retry delay if there is no leader or a pin command has failed. */
export const PIN_RETRY_MS = 100;
/** If a pin command takes longer than this, the log is considered overloaded. */
export const PIN_LAG_MAX_MS = 500;
/** Number of pin table segments that one request clears concurrently. */
export const SESSION_CLEARS_CONCURRENT = 16;
