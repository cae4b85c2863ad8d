/** Timeouts and limits of the address hook. */

export const HOOK_TIMEOUT_MS = 60_000;
/** Bounds of the exponential backoff after a failed hook. */
export const HOOK_RETRY_MIN_MS = 1_000;
export const HOOK_RETRY_MAX_MS = 30_000;
/** Maximum number of concurrent hooks. A cloud's command line tool uses 100 MB or more. */
export const HOOKS_RUNNING_MAX_COUNT = 4;
/**
 * Failed `lost` hooks are given up after this many attempts: the next holder's `gained` hook takes the address anyway.
 */
export const LOST_ATTEMPTS_COUNT = 5;
export const HOOK_OUTPUT_MAX_CHARS = 200;
