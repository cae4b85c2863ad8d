/** The limits and timeouts that several parts of the feature use. */

export const PROBE_TIMEOUT_MS = 10_000;
/** How long a proxy thread has to open or close the port of a probe. */
export const THREAD_TIMEOUT_MS = 3_000;
/** The leader runs the probes of this many apps at a time. A node does the same for the callers of its API. */
export const RUNNING_APPS_MAX_COUNT = 32;
