/** The limits and timeouts of virtual addresses: their leases, keep-alives, takeover and DNS records. */

/** Maximum number of renewals in flight. Without a leader they would otherwise pile up. */
export const RENEWALS_MAX = 6;
/** A short lease is renewed more often, so that it survives three lost keep-alives in a row. */
export const RENEWALS_PER_LEASE_COUNT = 5;
/** The keep-alive thread sends keep-alives on its own if the control thread is late by this share of the interval. */
export const KEEP_ALIVE_LATE_RATIO = 0.2;
/** A leader that holds a short lease is suspected after this share of it, so that its successor is elected in time. */
export const SUSPECT_LEADER_RATIO = 0.6;
/** The keep-alive thread checks this often whether it was stalled. */
export const STALL_CHECK_MS = 50;
export const STALLS_KEPT_HOURS = 24;
/**
 * The keep-alive thread stops if the control thread is blocked for this long. The largest change can take a minute on
 * saturated CPUs. If only the holder is blocked, the voters end its leases much earlier: see `LEASE_UNLOGGED_MAX_MS`.
 */
export const CONTROL_BLOCKED_MAX_MS = 120_000;
/** The same for anycast addresses, which have no voters that could end them. */
export const ANYCAST_BLOCKED_MAX_MS = 10_000;
/** Keeps a datagram below the minimum MTU of IPv6. */
export const KEEP_ALIVE_TOKENS_MAX_COUNT = 48;
/** Votes and terms are proposed again after this time, until the state shows them. */
export const LEASE_PROPOSAL_RETRY_MS = 250;
/**
 * Voters stop acknowledging a holder whose renewals have been missing from a working log for this long, since it is not
 * applying changes.
 */
export const LEASE_UNLOGGED_MAX_MS = 5_000;
/**
 * With an external store: how long keep-alives can bridge an outage of the store, and how many nodes acknowledge them.
 */
export const STORE_ABSENT_MAX_MS = 30_000;
export const STORE_VOTERS_MAX_COUNT = 7;
/** How often the host names of other nodes are resolved for keep-alives. */
export const KEEP_ALIVE_RESOLVE_MS = 5_000;
/** A live voter that acknowledges nothing for this long is logged. */
export const KEEP_ALIVE_WARN_AFTER_MS = 15_000;
/** Connections to the local socket on which the steering process receives renewals. */
export const RENEWAL_READERS_MAX_COUNT = 8;

/** With `takeWithoutQuorum`, a holder continues without its lease from this long before the kernel would remove the address. */
export const OVERDUE_LEAD_MS = 400;
/** A holder does not continue without its lease for this long after a voter has reported the lease as lost. */
export const LEASE_LOST_MS = 10_000;
/** How long the result of a check for unresponsive holders is valid for early takeover. */
export const EARLY_TAKEOVER_VALID_MS = 400;
/** Maximum number of reasons why a node cannot hold addresses. More would not fit into its report. */
export const STEERING_REASONS_MAX = 256;
/**
 * An anycast address is withdrawn after this long without a message from the control thread.
 * That is enough for an address lifetime of 2 s.
 */
export const ANYCAST_LIFE_MS = 2_800;
/** A node acquires no address for this long after it starts, because its previous process may still hold one. */
export const STEERING_SETTLED_MS = 1_300;

/**
 * After rebuilding the DNS records, wait this multiple of the time it took. Limits the cost to about 5% of the thread's
 * time.
 */
export const DNS_REST_RATIO = 20;
/** How often a DNS server confirms that its state is current, and for how long it may then answer NXDOMAIN. */
export const DNS_CONFIRM_EVERY_MS = 1_750;
export const DNS_CURRENT_FOR_MS = 4_000;
export const DNS_CONFIRM_RETRY_MS = 500;
export const LOCATE_TIMEOUT_MS = 5_000;

/**
 * Timeout and retry delay for fetching a peer's flow table. It is fetched one listener at a time, and large tables are
 * slow.
 */
export const FLOW_SYNC_TIMEOUT_MS = 35_000;
export const FLOW_SYNC_RETRY_MS = 250;
/** How often flow sync checks whether the response has arrived or the peer has died. */
export const FLOW_SYNC_CHECK_MS = 10;

/** How long a stopping node waits for peers to take over its addresses. */
export const WITHDRAW_MAX_MS = 2_000;
/**
 * Maximum additional wait for routers and resolvers. Unlike a drain, the sender of a stop signal does not wait
 * indefinitely.
 */
export const WITHDRAW_WAIT_MAX_MS = 60_000;

/**
 * With `takeWithoutQuorum`, a node takes over unheld addresses once it has had no quorum for this long beyond the
 * longest lease.
 */
export const ORPHAN_AFTER_MS = 10_000;
/** Surviving nodes take turns at this interval, so that each one sees the addresses that the previous one took. */
export const ORPHAN_TURN_MS = 5_000;

/** How often a node renews the leases of its addresses; the shortest lease lasts six times as long. */
export const RENEW_EVERY_MS = 250;
export const STEERING_CHECK_MS = 250;
/** Without virtual addresses, everything but the DNS view is checked only this often. */
export const STEERING_DNS_ONLY_CHECK_MS = 1_000;
/** How often a node with the kernel engine checks for unresponsive holders. */
export const EARLY_TAKEOVER_CHECK_MS = 40;
/**
 * How often a stopping node checks whether peers have taken over its addresses, and how long neighbors need to learn of
 * the move.
 */
export const WITHDRAW_CHECK_MS = 10;
export const NEIGHBOR_UPDATE_MS = 200;
/** How long a stopping node waits for the rule that blocks new connections, and then for handshakes in progress. */
export const STEERING_CLOSING_MAX_MS = 600;
export const HANDSHAKE_GRACE_MS = 20;
