/** Sizes and timeouts of the calls to the kernel and to `nft`. */

/** The kernel fills at most 32 KiB for one read of a dump. */
export const NETLINK_BUFFER_BYTES = 65_536;
/** A dump that a concurrent change interrupts is repeated. */
export const DUMP_ATTEMPTS_COUNT = 10;
/** Datagrams that are read from one socket before other work gets its turn. */
export const READ_BATCH_COUNT = 1_024;
/** The state is read again after this time, because not every change has an event. */
export const SNAPSHOT_MAX_AGE_MS = 900;
/** A network stays assigned to its interface for this long after the machine's own address has gone, as when it is reapplied. */
export const NETWORK_GRACE_MS = 10_000;
export const PROGRAM_TIMEOUT_MS = 5_000;
/** Rules that `nft` refused are loaded again after the first time, which doubles up to the second. */
export const RULES_RETRY_MIN_MS = 500;
export const RULES_RETRY_MAX_MS = 30_000;
