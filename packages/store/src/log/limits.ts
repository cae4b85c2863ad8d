/** Limits of the log in a store outside. Those of one request stand with the port. */

/** Entries of one write. */
export const BATCH_MAX_ENTRIES_COUNT = 512;
/** Of which so many have their data elsewhere. */
export const BATCH_MAX_LARGE_COUNT = 32;
/** What one node wants to write, until the store has taken it. */
export const WAITING_MAX_BYTES = 64 * 1024 * 1024;
/** Room in a value for what stands before the entries, without the members. */
export const HEAD_MAX_BYTES = 8 * 1024;
/** Entries that the store keeps behind its snapshot, so that a node that was away for a while needs none. */
export const TRAILING_ENTRIES_COUNT = 10_000;
/** And at most so many bytes of them. */
export const TRAILING_MAX_BYTES = 32 * 1024 * 1024;
/** The sizes of batches are remembered in segments. */
export const RETENTION_SEGMENT_BYTES = 64 * 1024;
export const RETENTION_SEGMENTS_MAX_COUNT = 4_096;
/** What was given to this node and is not on its disk yet. More is not read before. */
export const UNACKNOWLEDGED_MAX_BYTES = 16 * 1024 * 1024;

/** A write without an answer is repeated for so long; after that nobody waits for its outcome any more. */
export const REPEAT_MAX_MS = 6_000;
/** Of a piece of something large, before all of it has to begin anew. */
export const PIECE_TRIES_COUNT = 5;
/** After a failed call, doubled each time up to the second one. */
export const RETRY_MIN_MS = 50;
export const RETRY_MAX_MS = 2_000;
/** After a write that another node was quicker with, at most so long for each time in a row. */
export const CONFLICT_PAUSE_MS = 4;
export const CONFLICT_PAUSE_MAX_MS = 60;

/** As the raft node expects it of a leader. */
export const HEARTBEAT_MS = 100;
/** The store counts as reachable so long after its last answer. */
export const SILENCE_MAX_MS = 3_500;

/**
 * In signs of life, of which the store says how often there is one: whoever leads stops when the last one that was written began so long
 * ago …
 */
export const LEASE_BEATS = 4;
/** … and another one may follow when it has not seen one for this long. Longer by more than clocks may differ. */
export const TAKEOVER_BEATS = 5.2;
/** If this node could not read the heartbeats for so many intervals, its peers probably could not write theirs. */
export const OUTAGE_BEATS = 2.5;
/** How much longer a leader may be silent during work that blocks the event loop. */
export const BUSY_MAX_MS = 20_000;
/** A node that comes with an empty disk waits this long for a sign of life of the one whose name it has. */
export const NAMESAKE_BEATS = 3;
/** The last sign of life of a node that is no member any more stays for so long. */
export const GONE_MS = 60_000;
/** A peer's digests count for this long after it has applied an entry. The leader writes one every second. */
export const FOLLOWING_MS = 10_000;
/** Digests that a beat tells. */
export const CHECKPOINTS_TOLD_COUNT = 6;
/** Own digests that are remembered for comparison. */
export const CHECKPOINTS_KEPT_COUNT = 64;

/** A node that stops waits so long for requests that are under way. */
export const CLOSE_MAX_MS = 500;
