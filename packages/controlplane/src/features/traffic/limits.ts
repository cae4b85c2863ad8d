/** The limits and timeouts of the traffic charts. */

/** Number of samples that a node keeps. They are `SERIES_STEP_MS` apart, and cover 15 minutes. */
export const SERIES_STEPS_COUNT = 180;
/** The busiest backends are stored individually in a sample, at about 45 bytes each. The rest are summed. */
export const SERIES_BACKENDS_MAX = 1_000;
/** How long a sample waits for the counters of the proxy threads. */
export const SERIES_COLLECT_MS = 1_000;
/** Samples are requested only after this delay, so that every node has taken them. */
export const SERIES_LAG_MS = 1_500;
/** Number of its busiest backends that a node offers as candidates for the cluster-wide ranking. */
export const SERIES_RANKED_MAX = 100;
/**
 * Default and maximum number of backends listed by name in a response. The default is what a chart can show legibly.
 */
export const SERIES_SHOWN_COUNT = 7;
export const SERIES_SHOWN_MAX = 20;
/** Timeout for fetching the samples of peers. */
export const SERIES_PEER_TIMEOUT_MS = 1_500;
