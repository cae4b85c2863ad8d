/** Sizes and timeouts of the kernel engine. */

/**
 * Number of hash buckets, a prime. Never change it: nodes of all versions must agree, and every connection would move.
 */
export const BUCKETS_COUNT = 4_093;
/** Seed of the bucket hash. Without a fixed seed, each node would pick a random one. */
export const HASH_SEED = 0x464c4f54;
/** Priority of the ingress chains, which must run before the address handover rules. */
export const RULES_PRIORITY = -10;
/** Priority of the chain that resets connections. It runs before the ECMP forwarding rules and firewalls. */
export const REFUSALS_PRIORITY = -310;
/** Maximum flow table size per listener. Beyond it, some connections whose bucket has moved will break. */
export const FLOWS_MAX_COUNT = 262_144;
/** How long a flow is kept after the client's FIN or RST, because the backend may still be sending. */
export const CLOSING_S = 300;
/**
 * How long a connection counts against a limit after the client's last packet. A close by the backend is not visible.
 */
export const COUNTED_S = 60;
/** How long a connection counts against a limit if its handshake does not complete. */
export const HANDSHAKE_S = 3;
/** How often the kernel frees the entries of closed connections in the limit sets. */
export const LIMIT_GC_INTERVAL_MS = 100;
/** Rate limit per listener for the packet copies that notify peers of connections. */
export const COPIES_MAX_PER_SECOND = 5_000;
/** Timeout for loading rules. A full load of 64 listeners with 100 backends each takes two seconds. */
export const LOAD_MAX_MS = 15_000;
/**
 * How long the rules outlive the last listener. Its addresses may still be present, and connections would be refused.
 */
export const KEEP_RULES_MS = 3_000;
/**
 * How long the rules outlive a dead node, until clients learn the new holders. A restart may have to wait this long.
 */
export const LINGER_MS = 1_000;
/** Interval for reading counters and retrying a failed load. */
export const POLL_EVERY_MS = 5_000;
/** How much longer packet copies are sent after a transition, because nodes do not all see it end at the same time. */
export const TRANSITION_GRACE_MS = 60_000;
/** Minimum number of flow table syncs per idle timeout, so that a live flow does not expire on other nodes. */
export const SYNCS_PER_IDLE_COUNT = 4;
/** Minimum interval between flow table syncs. */
export const SYNC_INTERVAL_MIN_MS = 30_000;
/** The interval between syncs grows to this multiple of the duration of the last one. */
export const SYNC_INTERVAL_RATIO = 100;
/** How long a starting node waits for the flow table sync before it adds addresses. */
export const START_MAX_MS = 15_000;
/** Timeout of one flow table request to a peer. */
export const SYNC_TIMEOUT_MS = 40_000;
/** Timeout for dumping a flow table. 250,000 entries take 12 s on a busy machine. */
export const LIST_MAX_MS = 30_000;
/** Maximum number of flows per `nft` call. */
export const FLOWS_BATCH_COUNT = 8_192;
/**
 * Maximum TCP connections tracked per listener, to reset them if their backend is gone. Others fail on their next send.
 */
export const OPEN_MAX_COUNT = 262_144;
/** Timeout for dumping the tracked connections. `OPEN_MAX_COUNT` entries take 26 s on a slow machine. */
export const OPEN_LIST_MAX_MS = 120_000;
/** How long a closed connection is remembered, so that its trailing packets are not tracked as a new one. */
export const ENDED_S = 5;
/**
 * Delays before waking clients. It is done twice: a packet can be lost, or reach a node that still has the old rules.
 */
export const WAKE_AFTER_MS = [0, 3_000];
/** Clients are woken in batches of this size, with pauses that let the process renew its addresses. */
export const WAKE_BATCH_COUNT = 64;
export const WAKE_PAUSE_MS = 5;
/** Lifetime of the rule that wakes clients, so that it expires if the process dies. */
export const WAKE_RULE_S = 30;
/** Rate limit for ICMP messages that are read or sent for path MTU discovery. */
export const RELAYED_MAX_PER_SECOND = 5_000;
