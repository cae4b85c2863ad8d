/**
 * Limits and timeouts of the replicated state. They affect the results of commands, so they must be the same on every
 * node.
 */

/** The number of configuration revisions that are retained for reading and rollback. */
export const HISTORY_MAX_COUNT = 1_000;
/** The total size of the history. The oldest revisions are evicted first. */
export const HISTORY_MAX_BYTES = 16_777_216;
/** The history is also limited to this part of each member's memory, where it takes about six times its length. */
export const HISTORY_MEMORY_RATIO = 1 / 128;
export const AUDIT_MAX_COUNT = 1_000;
/** The number of results stored for idempotency keys. */
export const OUTCOMES_MAX_COUNT = 10_000;
/** Above this total size, refusals are stored without their texts, which can list the errors of a large document. */
export const OUTCOMES_MAX_BYTES = 16_777_216;
export const OUTCOME_TTL_MS = 86_400_000;
export const MEMBERS_MAX_COUNT = 256;
/** The limit below feature level 7. */
export const RELEASED_MEMBERS_MAX_COUNT = 64;

/** An observer loses its vote after this much log time without a report. Equals three default probe intervals. */
export const OBSERVER_FRESH_MS = 15_000;
/**
 * A longer gap between ticks (no leader, no quorum, all nodes down) is not counted against observers, because they
 * could not report.
 */
export const TICK_GAP_MS = 5_000;
/** An observer is suspected of isolation only if peers contradict it on at least this many backends. */
export const ISOLATION_MIN_COUNT = 2;

/** Transitions to down within this window count as flapping. */
export const FLAP_WINDOW_MS = 300_000;
/** The number of transitions to down that are allowed within the window before a hold-down applies. */
export const FLAP_FREE_COUNT = 3;
/** Each further transition to down extends the hold-down by this much. */
export const HOLD_DOWN_STEP_MS = 30_000;
export const HOLD_DOWN_MAX_MS = 300_000;
/** Observations that take longer than this from their proposal to the log are discarded. */
export const OBSERVATION_DELAY_MAX_MS = 10_000;
/** An ejection lasts `baseEjectionMs` times the ejection count, up to this maximum. */
export const EJECTION_MAX_MS = 300_000;
/** A backend's ejection count resets after this long without an ejection. */
export const EJECTION_FORGET_MS = 600_000;

/** A replica that is fenced again within this much log time after healing itself needs an operator. */
export const HEAL_AGAIN_MS = 86_400_000;
/** Larger tables are compared only by their overall digest. */
export const INSPECTED_ROWS_MAX_COUNT = 64;
export const INSPECTED_SECTIONS_MAX_COUNT = 64;
/** The number of fences for which a node retains its own digests. The oldest are evicted first. */
export const INSPECTIONS_MAX_COUNT = 4;
/** The maximum number of differing keys reported per table. */
export const DIFFERING_KEYS_MAX_COUNT = 5;

export const DRAIN_DEADLINE_DEFAULT_MS = 30_000;
/** The maximum duration of a drain: one day. */
export const DRAIN_MAX_MS = 86_400_000;
/** The delay between failing readiness and closing connections, so that external health checks and DNS can react. */
export const DRAIN_PROPAGATION_DEFAULT_MS = 3_000;

/**
 * The maximum number of pins across all pools. Further pins are rejected until some expire. Each uses 59 bytes on every
 * node.
 */
export const PINS_MAX_COUNT = 1_000_000;
/** The number of hash partitions in which the pin table is swept and cleared. */
export const PIN_PARTITIONS_COUNT = 256;
/** The number of partitions swept per tick. An expired pin is removed within 32 ticks. */
export const PIN_SWEEP_PARTITIONS_COUNT = 8;
/** The maximum number of pins in one command, which takes a few milliseconds to apply. */
export const PINS_PUT_MAX_COUNT = 4_096;
export const SESSION_KEY_MAX_CHARS = 8_192;

/**
 * The maximum number of discovered backends across all pools. Together with configured backends, it must stay below the
 * slot count.
 */
export const DISCOVERED_TOTAL_MAX_COUNT = 10_000;
/** How long a discovered backend's manually set weight and state are retained after it disappears from DNS. */
export const OVERRIDE_RETENTION_MS = 3_600_000;
export const RETAINED_OVERRIDES_MAX_COUNT = 10_000;
/** The maximum number of address leases and user locks combined. */
export const LEASES_MAX_COUNT = 4_096;
export const LEASE_NAME_MAX_CHARS = 256;
export const LEASE_MAX_MS = 3_600_000;
/** Extra wait before an expired lease is granted again. It covers a minute of clock drift and timestamp rounding. */
export const LEASE_SLACK_MS = 40;
/** The same for leases below the default. They hardly drift, so it only covers rounding and a kernel tick of 10 ms. */
export const SHORT_LEASE_SLACK_MS = 20;
/**
 * The slack for long leases, as a fraction of their duration. Log time is slewed by up to 0.05%, and clocks drift by as
 * much.
 */
export const LEASE_SLACK_RATIO = 0.002;
/**
 * A larger jump in log time between two entries does not count against leases, because log time restarts from a wall
 * clock after a full outage. Normal tick intervals and elections are shorter than this.
 */
export const LEASE_LEAP_MS = 2_000;
/** The maximum number of public addresses per node. */
export const PUBLIC_ADDRESSES_MAX_COUNT = 16;
/** Margin added to DNS TTLs. Resolvers count whole seconds and may query just as a node is removed from the answers. */
export const DNS_MARGIN_MS = 5_000;
/** Time for a route withdrawal to reach the routers and for packets in flight to arrive. */
export const WITHDRAWAL_MARGIN_MS = 500;
/** How long a returning node must run without restarting before addresses move back to it. */
export const STEER_BACK_MS = 3_000;
/** How long a node must be fit again before addresses move to it, after it has lost them once, twice and so on. */
export const STEER_HOLD_DOWNS_MS = [STEER_BACK_MS, 30_000, 120_000, 600_000];
/** The failures of a node no longer count once it has been fit for this long. */
export const STEER_FAILURES_KEPT_MS = 1_800_000;
/** Addresses move to even out the nodes only for this long after a node has returned or an address has been placed. */
export const STEER_BALANCE_MS = 30_000;

/**
 * The approximate size of a snapshot chunk, which is serialized without yielding. All nodes take their snapshots at
 * about the same index, so every write in flight waits for a chunk.
 */
export const SNAPSHOT_CHUNK_BYTES = 32_768;
/** The bytes restored without yielding: about 2,000 pins, each of which may touch a new memory page. */
export const RESTORE_SLICE_BYTES = 65_536;
/** The maximum size of a snapshot row. The largest row is a listener with a thousand routes. */
export const SNAPSHOT_ROW_MAX_BYTES = 67_108_864;
/** The maximum nesting depth of a row. It is twice that of a command, because rows wrap values from commands. */
export const SNAPSHOT_ROW_DEPTH_MAX_COUNT = 64;

/** The maximum number of observations in one command. */
export const OBSERVATIONS_MAX_COUNT = 10_000;
/** The maximum length of free text in a command, such as reasons, details and author names. */
export const TEXT_MAX_CHARS = 1_024;
/** The maximum nesting depth of a command. The configuration document has eight levels. */
export const COMMAND_DEPTH_MAX_COUNT = 32;
/** Extra time, beyond one probe interval and timeout, for other nodes to notice the same outage. */
export const ISOLATION_SLACK_MS = 500;
export const ISOLATION_DELAY_MIN_MS = 1_000;
export const ISOLATION_DELAY_MAX_MS = 60_000;
