/** Limits of the driver. Storage and transport have their own limits.ts. */

/** Limits on local proposals that are waiting for a result. */
export const PROPOSALS_PENDING_MAX_COUNT = 65_536;
export const PROPOSALS_PENDING_MAX_BYTES = 64 * 1024 * 1024;
/** Maximum size of a command. A larger frame would delay heartbeats. */
export const PROPOSAL_MAX_BYTES = 12 * 1024 * 1024;
export const PROPOSAL_TIMEOUT_MS = 5_000;
/** Delay before a rejected proposal or read is retried, unless the leader changes first. */
export const RETRY_AFTER_MS = 40;

/**
 * The driver's overrides of the core defaults. The commit delay saves the followers a message if a client writes again
 * immediately. Allowing only one partial append in flight paces the batches by the follower's disk.
 */
export const CORE_CONFIG = { commitDelayMs: 2, maxPartialAppends: 1 } as const;

/** How long `disk-full` rejections are retried, to give the leader time to transfer leadership. */
export const DISK_FULL_RETRY_MS = 1_500;

export const READS_PENDING_MAX_COUNT = 65_536;
/** Maximum number of concurrent ReadIndex rounds. Further callers share the next round. */
export const READ_ROUNDS_MAX_COUNT = 8;
export const READ_TIMEOUT_MS = 5_000;

/** Maximum size of the queued writes that are merged into one synced batch. */
export const PERSIST_MERGE_MAX_BYTES = 8 * 1024 * 1024;
/** A write gets one extra millisecond per this many bytes before it counts as stalled: 8 MiB/s is slow, not failed. */
export const PERSIST_BYTES_PER_MS = 8 * 1024;
export const PERSIST_MERGE_MAX_COUNT = 4_096;
/** A disk that finishes no write for this long hangs. */
export const DISK_HUNG_MS = 2_500;

/** How long applying may block the event loop before it yields to I/O. */
export const APPLY_SLICE_MAX_MS = 3;
/** More data than this is applied in the next event loop turn, after acknowledgements and heartbeats are sent. */
export const APPLY_AT_ONCE_MAX_BYTES = 128 * 1024;
/** A batch of slow entries is cut short after this time. It exceeds a slice, because each batch has a fixed cost. */
export const APPLY_STEP_MAX_MS = 20;
export const APPLY_STEP_ENTRIES_COUNT = 64;
export const APPLY_SLICE_MAX_ENTRIES_COUNT = 4_096;
/** A digest of the state machine is taken at every multiple of this index. */
export const DIGEST_EVERY_COUNT = 1_024;
/**
 * A digest is also taken at the first entry of each such period of log time, to detect divergence at low write rates.
 */
export const DIGEST_PERIOD_MS = 500;
/**
 * With this many committed entries waiting, as after a restart, snapshots are taken less often and digests are skipped,
 * because the peers have long discarded theirs.
 */
export const LONG_BACKLOG_COUNT = 16_384;

/** The default snapshot policy. The two byte limits together bound the size of the log on disk and in memory. */
export const SNAPSHOT_POLICY = {
  everyEntries: 20_000,
  everyLogBytes: 64 * 1024 * 1024,
  /** Retained before a snapshot, so that a slightly lagging follower does not need the snapshot. */
  trailingEntries: 10_000,
  trailingBytes: 64 * 1024 * 1024,
} as const;
/** Caps both byte limits of the policy while the disk is nearly full, so that the log fits into the remaining space. */
export const LOW_SPACE_LOG_BYTES = 4 * 1024 * 1024;
export const SNAPSHOT_SENDS_MAX_COUNT = 2;

/** Interval for checking deadlines, retries and the disk while a proposal, read or write is pending. */
export const HOUSEKEEPING_EVERY_MS = 20;
export const FREE_SPACE_CHECK_EVERY_MS = 5_000;
/** The disk counts as full below this much free space, and as usable again at twice as much. */
export const FREE_SPACE_MIN_BYTES = 128 * 1024 * 1024;

export const TRANSFER_TIMEOUT_MS = 1_500;
/** How often a stopping leader checks whether it has been replaced or has no peers left. */
export const TRANSFER_POLL_MS = 5;
/** How long a stopping node waits for the results of pending proposals. */
export const SETTLE_MS = 1_000;

/** How long peers wait for a process that announced that it is busy, and how often the announcement is repeated. */
export const BUSY_FOR_MS = 20_000;
export const BUSY_REPEAT_MS = 500;
