/** The limits of guards. The thresholds of their decision are in `shared/releases/worse.ts`. */

/** Each active guard keeps two copies of the rows that its change wrote. */
export const GUARDS_ACTIVE_MAX_COUNT = 200;
export const GUARDS_ACTIVE_MAX_BYTES = 67_108_864;
export const GUARDS_ENDED_MAX_COUNT = 100;
export const EVIDENCE_MAX_COUNT = 5;
export const KEPT_PATHS_MAX_COUNT = 20;
export const SHIFT_STEPS_MAX_COUNT = 20;
export const ACCEPTED_MAX_COUNT = 50;
/** The series with the most errors and requests get a baseline in the log. The others are judged only in total. */
export const BASELINE_MAX_COUNT = 2_000;
/** A stopped shift keeps the counts of this many failing series. */
export const FAILURES_MAX_COUNT = 50;
/** To bound its CPU time, each evaluation of a guard tests only this many error series: those furthest above their limits. */
export const JUDGED_SERIES_MAX_COUNT = 20;
/** The responses of the busiest sites of a change are compared by group, unless more routes than this share their requests. */
export const COMPARED_SITES_MAX_COUNT = 16;
export const COMPARED_ROUTES_MAX_COUNT = 8;

/** While a guard is watching, nodes collect their counts and the leader fetches them this often. */
export const POLL_MS = 200;
export const RESPONSES_POLL_MS = 500;
export const POLL_TIMEOUT_MS = 2_000;
/** While requests fail, counts are collected this often, so that a guard knows of errors just before its change. */
export const FAILURE_COLLECT_MS = 500;
/** The leader waits this long for the last counts from before a change. */
export const BASELINE_WAIT_MS = 600;
/** The length of the time with which a change is compared. */
export const BASELINE_MS = 60_000;
/** Reports are kept for longer than the baseline, so that a new leader can still compute it. */
export const REPORTS_KEPT_MS = 75_000;
/** Counts of routes. So many fit into one response to the leader. */
export const REPORTS_KEPT_ROWS_COUNT = 25_000;
/** The same for the reports of all nodes, which the leader keeps for guards that have yet to start. */
export const LEADER_KEPT_ROWS_COUNT = 150_000;

/** How long a change may take to open a port, to discover the backends of a pool, and to get an address a holder. */
export const PORT_GRACE_MS = 1_000;
export const EMPTY_POOL_GRACE_MS = 5_000;
export const ADDRESS_GRACE_MS = 10_000;
