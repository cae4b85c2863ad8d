/** Limits and intervals of the reconciler. */

/** One command must be applied quickly, because every node's control thread is blocked meanwhile. */
export const BATCH_MAX_COUNT = 200;
export const BATCH_MAX_BYTES = 200_000;
/** The longest time for which resources are compared before other work of the control thread gets a turn. */
export const COMPARE_SLICE_MS = 8;
/** How often all resources are compared again. This repairs the effect of a proposal that timed out and committed late. */
export const RESYNC_MS = 5_000;
export const RETRY_FIRST_MS = 100;
export const COMMIT_RETRY_MAX_MS = 2_000;
/** A provider that ran for longer than this before it failed is restarted without a long delay. */
export const RESTART_MAX_MS = 30_000;
export const MESSAGE_MAX_CHARS = 500;
/** Keeps one object from making a command too large, which would block all others. */
export const RESOURCE_MAX_BYTES = 2_000_000;
export const LISTED_REJECTIONS_MAX_COUNT = 1_000;
/** How long a starting node keeps its ports closed for the first listing, so that it does not begin with 503s. */
export const FIRST_LISTING_WAIT_MS = 2_000;
/** How long a node that has caught up delays its readiness for the listings of the other nodes. */
export const CONFIRMATION_WAIT_MS = 2_000;
export const CONFLICT_WARNINGS_MAX_COUNT = 10;
