/** DynamoDB's documented limits, and the client's timeouts. The timeout of a whole store call is in `port.ts`. */

/** The maximum size of an item, including attribute names. */
const ITEM_MAX_BYTES = 400 * 1024;
/** Space reserved for an item's keys (up to 2,048 and 1,024 bytes), version and attribute names. */
const ITEM_OVERHEAD_MAX_BYTES = 4 * 1024;
export const VALUE_MAX_BYTES = ITEM_MAX_BYTES - ITEM_OVERHEAD_MAX_BYTES;
/** The maximum number of items in one BatchWriteItem request. */
export const BATCH_MAX_COUNT = 25;

/** The timeout of one attempt, after which the SDK retries on another connection. */
export const ATTEMPT_TIMEOUT_MS = 1_000;
/** The initial delay before unprocessed batch items are retried. It doubles with each retry. */
export const UNPROCESSED_RETRY_MS = 50;

/**
 * The polling interval for a watched key. It is reset to the minimum after a change, then doubles up to the maximum.
 */
export const POLL_MIN_MS = 50;
export const POLL_MAX_MS = 250;

/** The heartbeat interval. Each heartbeat uses one write unit; together they are half the cost of an idle cluster. */
export const HEARTBEAT_MS = 1_000;
