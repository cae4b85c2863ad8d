/** The times after which problems are reported, and the limits of deliveries. */

/** How long a problem must have been present before it is reported. An election or a retried check is shorter. */
export const CRITICAL_AFTER_MS = 10_000;
export const WARNING_AFTER_MS = 30_000;
/** How long a problem must have been absent before its end is reported. */
export const ENDED_AFTER_MS = 20_000;
/** A problem that returns within this time of its end is flapping. It must then stay away for as long. */
export const FLAPPING_MS = 300_000;
/** Problems that begin or end within this time of each other share a message, and messages are this far apart. */
export const TOGETHER_MS = 5_000;
/** A machine that was off for this long may have been replaced. After a power cut, it is usually back sooner. */
export const ABSENT_AFTER_MS = 3_600_000;
/** A thread that did not run saw nothing, so a longer gap between two checks counts as this much. */
export const STEP_MAX_MS = 2_000;

/** Includes connecting and reading the response. */
export const SEND_TIMEOUT_MS = 10_000;
/** Slack allows one message per second. This is also the first delay after a failure, which then doubles. */
export const SEND_PAUSE_MS = 1_000;
export const RETRY_MAX_MS = 60_000;
export const RETRY_AFTER_MAX_MS = 3_600_000;
/** After this many failures in a row, a webhook counts as failing, and a message that it rejects is dropped. */
export const FAILING_AFTER_COUNT = 3;
