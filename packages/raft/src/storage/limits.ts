/** Limits of the LevelDB store. */

/** Entries are stored in blocks of about this size: one key per batch, not one per entry. */
export const BLOCK_MAX_BYTES = 256 * 1024;
export const SNAPSHOT_CHUNK_BYTES = 256 * 1024;
/** Number of received snapshots kept for installation. Raft may install one while the next is arriving. */
export const COMPLETE_MAX_COUNT = 2;
/** Maximum number of keys that compaction deletes per batch, so that it never delays an append for long. */
export const DELETES_PER_BATCH_COUNT = 512;
/** Size of a page read during recovery. Each page is decoded in one event loop turn. */
export const READ_AHEAD_BYTES = 256 * 1024;
export const READ_AHEAD_COUNT = 256;
/** The recovered log stays in memory as encoded bytes, in buffers of this size. */
export const PACKED_PIECE_BYTES = 256 * 1024;
/** Larger than LevelDB's default, which gives fewer and larger table files for an append-mostly log. */
export const WRITE_BUFFER_BYTES = 16 * 1024 * 1024;
/** The part of a small node's memory that it may take. LevelDB has two such buffers while it writes a table. */
export const WRITE_BUFFER_MEMORY_RATIO = 1 / 64;
/** The space of deleted data is reclaimed at the first snapshot after this much was written. */
export const RECLAIM_EVERY_BYTES = 32 * 1024 * 1024;
