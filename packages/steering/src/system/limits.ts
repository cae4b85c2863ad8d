/** Sizes and timeouts of the calls to the kernel and to `nft`. */

/** The kernel fills at most 32 KiB for one read of a dump. */
export const NETLINK_BUFFER_BYTES = 65_536;
/** Maximum attempts for a netlink dump that concurrent changes interrupt. */
export const DUMP_ATTEMPTS_COUNT = 10;
/** Maximum datagrams read from one socket before yielding to other work. */
export const READ_BATCH_COUNT = 1_024;
/** The state is read again after this time, because not every change has an event. */
export const SNAPSHOT_MAX_AGE_MS = 900;
/** How long a network stays assigned to an interface after its address is removed. This bridges a reconfiguration. */
export const NETWORK_GRACE_MS = 10_000;
export const PROGRAM_TIMEOUT_MS = 5_000;
/** Bounds of the exponential backoff after `nft` rejects the rules. */
export const RULES_RETRY_MIN_MS = 500;
export const RULES_RETRY_MAX_MS = 30_000;
