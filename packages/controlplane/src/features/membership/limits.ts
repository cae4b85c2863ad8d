/** The limits and timeouts of liveness, healing and membership changes. */
import { PROPOSAL_TIMEOUT_MS } from '../../limits.ts';

/** The shorter liveness timeout that applies if the connection to the member is also down. */
export const LIVENESS_UNLINKED_MS = 1_000;

/** Maximum time between failing the readiness check and closing connections in a drain. */
export const DRAIN_PROPAGATION_MAX_MS = 600_000;
/** Additional time that a drain waits for virtual addresses to move. */
export const ADDRESSES_MOVE_MAX_MS = 10_000;

/** How often a fenced node checks whether it can take the next step of healing. */
export const HEALING_CHECK_MS = 250;
/** Interval and maximum number of attempts with which a fenced node sends a summary of its state for comparison. */
export const INSPECTION_SENT_MS = 1_000;
export const INSPECTIONS_SENT_COUNT = 5;

/**
 * How often a node that cannot reach its cluster searches for it, when it first logs this, and how often it logs it
 * again.
 */
export const SEARCH_EVERY_MS = 1_000;
export const SEARCH_LOG_AFTER_MS = 2_000;
export const SEARCH_LOG_EVERY_MS = 10_000;
/** Number of members that a rejected node queries to find out whether it was removed. */
export const REMOVAL_QUERIED_COUNT = 5;

/** Delay before retrying a membership change that conflicted with a pending one. */
export const CONF_PENDING_RETRY_MS = 20;
/** Timeout for having a peer remove this node, which takes two consecutive proposals. */
export const REMOVAL_TIMEOUT_MS = 2 * PROPOSAL_TIMEOUT_MS + 2_000;
/** Timeout for a transfer of leadership. */
export const TRANSFER_TIMEOUT_MS = 3_000;
