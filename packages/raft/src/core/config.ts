/**
 * Timeouts and limits of a replica, and their validation. The values are not replicated: replicas may use different
 * ones, which at worst slows down elections.
 */

export interface CoreConfig {
  /** Interval between the leader's heartbeats. */
  readonly heartbeatMs: number;
  /** Range of the randomized election timeout (§5.2). */
  readonly electionMinMs: number;
  readonly electionMaxMs: number;
  /** Election timeout range for a cluster that never had a leader, and for a retry after an unwinnable election. */
  readonly firstElectionMinMs: number;
  readonly firstElectionMaxMs: number;
  /** Election timeout range after the leader's connection was reset, which shows that its process is gone. */
  readonly failoverMinMs: number;
  readonly failoverMaxMs: number;
  /** A replica that grants a pre-vote delays its own campaign by this long, to avoid a split vote. */
  readonly preVoteYieldMs: number;
  /** Delay before a new commit index is persisted on its own. Persisting it only saves work after a restart. */
  readonly commitFlushMs: number;
  /**
   * How long the leader may wait to piggyback a new commit index on the next append. Followers that are waiting for the
   * commit are notified immediately. With 0, all followers are.
   */
  readonly commitDelayMs: number;
  /** Maximum bytes of entries in one append message. A larger entry is sent in a message of its own. */
  readonly maxAppendBytes: number;
  /** Maximum number and total size of unacknowledged append messages per follower. */
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  /**
   * Once this many appends to a follower are in flight, entries that do not fill a message wait for a response. Under
   * load this gives a few large messages and writes instead of many small ones (Nagle's algorithm, RFC 896). Full
   * messages are limited only by `maxInflightMessages` and `maxInflightBytes`.
   */
  readonly maxPartialAppends: number;
  /**
   * An entry of at least this size is heavy: applying it may block a replica for `heavyEntryMs` per this many bytes.
   */
  readonly heavyEntryBytes: number;
  readonly heavyEntryMs: number;
  /** Upper limit on the time for which heavy entries extend timeouts. */
  readonly heavyMaxMs: number;
  /** Maximum bytes of uncommitted entries at the leader. Further proposals are rejected with `overloaded`. */
  readonly maxUncommittedBytes: number;
  /** The leader rejects proposals while more than this many committed entries are waiting to be applied. */
  readonly maxUnappliedEntries: number;
  /** Maximum number of pending linearizable reads per replica. */
  readonly maxPendingReads: number;
  /** Number of state digests retained for comparison. */
  readonly maxCheckpoints: number;
  /** Replaces `commitDelayMs` while there are paced learners, which lag by much more than this anyway. */
  readonly pacedCommitDelayMs: number;
  /** Time between the turns of two paced learners, as long as a round of all of them fits into `learnerDelayMs`. */
  readonly learnerGapMs: number;
  /** Maximum time between two turns of one paced learner. Use the same value on all replicas. */
  readonly learnerDelayMs: number;
  /** A paced learner's turn comes early if this many committed entries are waiting for it. */
  readonly learnerLagEntries: number;
  /** Maximum number of paced learners that receive a snapshot at the same time. */
  readonly maxLearnerSnapshots: number;
}

const KIB = 1024;
const MIB = 1024 * KIB;

/** Memory overhead of an entry in addition to its data, so that byte limits also bound empty entries. */
export const ENTRY_OVERHEAD_BYTES = 64;

export const DEFAULT_CORE_CONFIG: CoreConfig = {
  heartbeatMs: 100,
  electionMinMs: 400,
  electionMaxMs: 800,
  firstElectionMinMs: 50,
  firstElectionMaxMs: 200,
  failoverMinMs: 20,
  failoverMaxMs: 80,
  preVoteYieldMs: 100,
  commitFlushMs: 250,
  commitDelayMs: 0,
  maxAppendBytes: 256 * KIB,
  maxInflightMessages: 64,
  maxInflightBytes: 4 * MIB,
  maxPartialAppends: 64,
  heavyEntryBytes: 256 * KIB,
  heavyEntryMs: 125,
  heavyMaxMs: 5000,
  maxUncommittedBytes: 32 * MIB,
  maxUnappliedEntries: 5000,
  maxPendingReads: 10_000,
  maxCheckpoints: 64,
  pacedCommitDelayMs: 10,
  learnerGapMs: 20,
  learnerDelayMs: 500,
  learnerLagEntries: 256,
  maxLearnerSnapshots: 4,
};

/** Fills in the defaults and validates the result. Throws a single error that lists every violated constraint. */
export function resolveConfig(overrides: Partial<CoreConfig>): CoreConfig {
  const config: CoreConfig = { ...DEFAULT_CORE_CONFIG, ...overrides };
  const errors: string[] = [];
  for (const [name, value] of Object.entries(config)) {
    if (name === 'commitDelayMs' && value === 0) continue;
    if (!Number.isFinite(value) || value <= 0) errors.push(`${name} is ${value}: must be positive`);
  }
  const ordered = (low: keyof CoreConfig, high: keyof CoreConfig, factor = 1): void => {
    if (config[low] * factor > config[high]) {
      errors.push(`${low} (${config[low]}) × ${factor} must not exceed ${high} (${config[high]})`);
    }
  };
  ordered('electionMinMs', 'electionMaxMs');
  ordered('firstElectionMinMs', 'firstElectionMaxMs');
  ordered('failoverMinMs', 'failoverMaxMs');
  // A single lost heartbeat must not trigger an election.
  ordered('heartbeatMs', 'electionMinMs', 2);
  ordered('maxAppendBytes', 'maxInflightBytes');
  if (errors.length > 0) throw new Error(`raft configuration: ${errors.join('; ')}`);
  return config;
}
