/** Limits of the replicated state of notifications. They are frozen with their feature level. */

/** The most problems that are recorded as lasting at one time. */
export const LASTING_MAX_COUNT = 300;
/** A message lists at most this many problems that began, and as many that ended. */
export const LISTED_MAX_COUNT = 30;
/** If more messages wait for one webhook, the oldest is dropped. */
export const QUEUE_MAX_COUNT = 50;
/** A message that could not be delivered for this long is dropped. */
export const MESSAGE_KEPT_MS = 86_400_000;
