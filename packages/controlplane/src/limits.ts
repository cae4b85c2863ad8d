/** All limits and timeouts of the control thread. Each name includes its unit. */
export { FEATURE_LEVEL } from '@flotilla/shared';

/** After this timeout, a proposal or linearizable read fails or is reported as having an unknown outcome. */
export const PROPOSAL_TIMEOUT_MS = 4_000;
/** Added to the proposal timeout per MiB of a command, because all nodes must read, validate and store it first. */
export const PROPOSAL_TIMEOUT_PER_MIB_MS = 2_000;
/** Added to the proposal timeout per configuration item, if the command affects the whole configuration. */
export const PROPOSAL_TIMEOUT_PER_ITEM_MS = 0.25;
/** Request bodies of this size are processed in steps, so that heartbeats can be sent in between. */
export const LARGE_BODY_BYTES = 262_144;
/** The largest `timeoutMs` that a client may request. */
export const WAIT_MAX_MS = 60_000;
export const WAIT_DEFAULT_MS = 10_000;
/** How long a node may take to confirm the state of a backend. A hung node delays a change by this much until it counts as dead. */
export const CONFIRM_TIMEOUT_MS = 2_000;
/** Delay before retrying a failed request that checks whether a peer serves a revision. */
export const SERVED_RETRY_MS = 50;
/** The timeout of that request exceeds the time that the peer may wait by this margin. */
export const SERVED_SLACK_MS = 1_000;
/** Maximum number of listeners named in that request. With more, all listeners are checked. */
export const SERVED_LISTENERS_MAX = 50;
/** Timeout for a peer's port check. A slow peer is skipped, and reports any error when it applies the change. */
export const PORT_CHECK_TIMEOUT_MS = 1_500;
export const PORTS_CHECKED_MAX = 256;
export const PEER_POLL_MS = 1_000;
export const PEER_POLL_TIMEOUT_MS = 1_000;

export const BODY_LIMIT_BYTES = 16 * 1024 * 1024;
/** The body limit of routes that need no token. */
export const PUBLIC_BODY_LIMIT_BYTES = 4_096;
export const BODY_DEPTH_MAX = 32;
/**
 * Maximum entries per list or map in a body, and maximum lists and maps in total. Both are twice what a valid document
 * can have.
 */
export const BODY_ITEMS_MAX_COUNT = 100_000;
export const BODY_CONTAINERS_MAX_COUNT = 2_000_000;
/** Timeout for receiving a complete API request. */
export const API_REQUEST_TIMEOUT_MS = 60_000;
/** Further API connections are closed immediately, so that idle clients cannot exhaust the node's file descriptors. */
export const API_CONNECTIONS_MAX = 4_096;
/** The keep-alive timeout that the API advertises to clients. */
export const API_KEEP_ALIVE_MS = 72_000;
/**
 * Idle API connections are closed after this time. It exceeds both the keep-alive timeout and the longest wait for a
 * response.
 */
export const API_IDLE_MS = API_KEEP_ALIVE_MS + 1_000;
export const URL_PARAMETER_MAX_BYTES = 300;

/** Interval between log warnings about a certificate that expires soon. */
export const EXPIRY_WARN_EVERY_MS = 24 * 3_600_000;

/** Invalid tokens allowed from one address per window before it gets status 429. */
export const LOGIN_FAILURES_MAX = 20;
export const LOGIN_WINDOW_MS = 60_000;
/** Maximum number of addresses whose failed logins are tracked. The oldest are evicted first. */
export const LOGIN_ADDRESSES_MAX = 10_000;

export const IDEMPOTENCY_KEY_MAX_BYTES = 200;

/** Health probes start in bursts of this size, with this interval between bursts. */
export const PROBE_BURST_COUNT = 128;
export const PROBE_BURST_EVERY_MS = 8;
/** Maximum concurrent probes. The second half is reserved for pools with few probes in flight. */
export const PROBES_OPEN_MAX_COUNT = 16_384;
export const PROBES_OPEN_PER_POOL_COUNT = 8;
export const PROBE_JITTER_RATIO = 0.1;
/** A probe that ends this long after its timeout has spanned a pause of this node, so its result is discarded. */
export const PROBE_LATE_MS = 2_000;
export const PROBE_BODY_MAX_BYTES = 65_536;
export const PROBE_DETAIL_MAX_BYTES = 120;
/**
 * After an idle period, a changed observation is proposed after this delay, so that simultaneous changes share a
 * command.
 */
export const OBSERVE_SOON_MS = 2;
/** Subsequent observations are batched for this long. */
export const OBSERVE_BATCH_MS = 25;
export const OBSERVE_BATCH_MAX = 500;
export const OBSERVE_RETRY_MS = 1_000;

/**
 * After an idle period, changed weights, states and verdicts are published after this delay, or at once if a client is
 * waiting.
 */
export const PUBLISH_DELAY_MS = 2;
/** Publishing interval under continuous changes. Each publication wakes every proxy thread. */
export const PUBLISH_EVERY_MS = 16;
/** If the log time of the proxy threads lags by more than this, an empty delta corrects it. */
export const PUBLISH_CLOCK_LAG_MS = 2_000;
/** How long a scrape waits for the counters of the proxy threads. */
export const COLLECT_TIMEOUT_MS = 250;
/** After this long without a quorum, local probe results override the stale verdicts. */
export const OVERLAY_AFTER_MS = 2_000;
/** Local probe results still apply for this long after the quorum returns, while the nodes replace their observations. */
export const OVERLAY_LINGER_MS = 5_000;
/** To limit CPU use, the next update of the health overlay waits a multiple of the last one's duration, up to a maximum. */
export const OVERLAY_REST_RATIO = 20;
export const OVERLAY_REST_MAX_MS = 1_000;
/** How long a starting control thread waits for the proxy threads to report their active index. */
export const THREAD_REPORT_TIMEOUT_MS = 1_000;
/** The leader considers a member dead after this long without a heartbeat. */
export const LIVENESS_TIMEOUT_MS = 3_000;
/** The shorter liveness timeout that applies if the connection to the member is also down. */
export const LIVENESS_UNLINKED_MS = 1_000;
export const LIVENESS_CHECK_MS = 500;

export const WATCH_CLIENTS_MAX = 256;
/** Number of events buffered for watchers that reconnect. */
export const WATCH_BUFFER_COUNT = 4_096;
export const WATCH_HEARTBEAT_MS = 15_000;

/** Number of cluster events kept for the event list. Actions are recorded separately, in the audit trail. */
export const EVENTS_KEPT_COUNT = 1_000;
/** If this many backends of a pool go down or recover at once, they are reported as one event. */
export const EVENTS_SUMMED_COUNT = 4;
/** A node records an event after this long without a quorum. */
export const QUORUM_MISSED_MS = 2_000;

/** Maximum time between failing the readiness check and closing connections in a drain. */
export const DRAIN_PROPAGATION_MAX_MS = 600_000;
/** Longer YAML is parsed in a worker thread, whose heap is limited to a base size plus a multiple of the text size. */
export const YAML_INLINE_MAX_CHARS = 32_768;
export const YAML_HEAP_BASE_MB = 256;
export const YAML_HEAP_RATIO = 16;
export const YAML_JOBS_MAX_COUNT = 8;
/** Heartbeat interval of a node whose observations have not changed. The state drops observers after 15 s. */
export const OBSERVE_HEARTBEAT_MS = 4_000;
/** Log time advances at least this often. */
export const LEADER_TICK_MS = 1_000;
export const AFFINITY_KEY_BYTES = 32;
/** Pins that arrive within this time are committed together. The proxy threads batch them for the same time first. */
export const PIN_BATCH_MS = 4;
/**
 * Maximum pins per command. Keeps even unoptimized code from blocking the event loop for more than a few tens of
 * milliseconds.
 */
export const PIN_BATCH_MAX = 1_024;
/** Maximum number of pin commands in flight. */
export const PIN_COMMANDS_MAX = 8;
/** Maximum number of queued pins. Beyond it only required pins are accepted, up to twice this number. */
export const PIN_QUEUE_MAX = 32_768;
/** Retry delay if there is no leader or a pin command has failed. */
export const PIN_RETRY_MS = 100;
/** If a pin command takes longer than this, the log is considered overloaded. */
export const PIN_LAG_MAX_MS = 500;
/** Number of pin table segments that one request clears concurrently. */
export const SESSION_CLEARS_CONCURRENT = 16;
/**
 * How long a change that needs the next feature level waits for the leader to raise it, if all members support that
 * level.
 */
export const LEVEL_WAIT_MS = 3_000;
/** Random part of a replica id. */
export const INCARNATION_BYTES = 8;
/** How often a node with a full disk checks for free space, and how much it needs to reopen its store. */
export const SPACE_CHECK_MS = 1_000;
export const SPACE_TO_RETURN_BYTES = 64 * 1024 * 1024;
/** The free file descriptors that a node needs to start a new control thread and reopen its store. */
export const DESCRIPTORS_TO_RETURN_COUNT = 128;
/** How often a fenced node checks whether it can take the next step of healing. */
export const HEALING_CHECK_MS = 250;
/** Interval and maximum number of attempts with which a fenced node sends a summary of its state for comparison. */
export const INSPECTION_SENT_MS = 1_000;
export const INSPECTIONS_SENT_COUNT = 5;
/** Number of stores of fenced replicas that are kept in the data directory. The oldest are deleted first. */
export const FENCED_STORES_KEPT_COUNT = 2;
/**
 * Maximum number of entries that a learner may lag behind when it is promoted. Allows for entries that arrive
 * meanwhile.
 */
export const PROMOTION_LAG_MAX = 512;
/** A learner is not promoted if it has not responded for this long. */
export const PROMOTION_IDLE_MAX_MS = 1_000;
export const NODE_TASKS_MS = 500;
/** Maximum number of reasons for not being ready that are shared between nodes. */
export const REASONS_MAX_COUNT = 10;
export const SHARE_WINDOW_MS = 60_000;
/** Delay of the first sample for backend shares. By then the proxy threads are running but have had little traffic. */
export const SHARE_FIRST_SAMPLE_MS = 250;
/** Grace period for API requests in flight when the node stops. */
export const API_CLOSE_MS = 1_000;
/** The time to transfer leadership and close the log if open connections have used up the drain deadline. */
export const CLOSE_AFTER_DRAIN_MS = 2_000;
export const JOIN_RETRY_MS = 1_000;
/**
 * How often a node that cannot reach its cluster searches for it, when it first logs this, and how often it logs it
 * again.
 */
export const SEARCH_EVERY_MS = 1_000;
export const SEARCH_LOG_AFTER_MS = 2_000;
export const SEARCH_LOG_EVERY_MS = 10_000;
/** Number of members that a rejected node queries to find out whether it was removed. */
export const REMOVAL_QUERIED_COUNT = 5;
/** Delay before retrying a membership change that conflicted with a pending one. */
export const CONF_PENDING_RETRY_MS = 20;
/** Timeout for a request to another node's API. */
export const NODE_CALL_TIMEOUT_MS = 6_000;
/** Maximum age of a signed call between nodes, in log time. Limits replay of captured requests. */
export const NODE_CALL_AGE_MAX_MS = 60_000;
/** Timeout for having a peer remove this node, which takes two consecutive proposals. */
export const REMOVAL_TIMEOUT_MS = 2 * PROPOSAL_TIMEOUT_MS + 2_000;
export const NODE_RESPONSE_MAX_BYTES = 4 * 1024 * 1024;
export const TRANSFER_TIMEOUT_MS = 3_000;
/** Size of each part if a document is split across several commands. */
export const DOCUMENT_STEP_BYTES = 6 * 1024 * 1024;
/**
 * With at least this many pools, backends, certificates and routes, work on the whole configuration is announced to the
 * peers.
 */
export const LARGE_CONFIG_COUNT = 1_000;
/**
 * How long a node counts as busy after a long command, and again per MiB of it. Covers publishing and the first health
 * checks.
 */
export const BUSY_AFTER_APPLY_MS = 1_500;
/** Certificate validation yields to the event loop at this interval. */
export const CERTIFICATE_SLICE_MS = 10;
/** Maximum size of a command in the log. */
export const COMMAND_MAX_BYTES = 12 * 1024 * 1024;
/**
 * Digests are compared at every multiple of this index, and twice per second of log time. Hashing this rarely is cheap:
 * in a busy cluster, most history rows are deleted before they would be hashed.
 */
export const DIGEST_EVERY_COUNT = 16_384;
/** Enough digests to cover the last half minute. */
export const DIGESTS_KEPT_COUNT = 64;
/** How often writes check whether the leader still has a quorum. */
export const QUORUM_CHECK_MS = 5;
export const EXPLAIN_HEADERS_MAX = 64;
export const WATCH_BACKLOG_MAX_BYTES = 1024 * 1024;
export const CLUSTER_ID_BYTES = 16;
/** Entries that recovery applies at once. */
export const RECOVERY_BATCH_COUNT = 1_024;
/** Entries that `flotilla log` decodes at once. */
export const LOG_READ_BATCH_COUNT = 256;
/** Maximum number of concurrent DNS lookups for backend discovery. */
export const LOOKUPS_CONCURRENT_MAX = 32;
/** Timeout for one query to one DNS server, and the number of attempts. */
export const LOOKUP_TIMEOUT_MS = 2_000;
export const LOOKUP_ATTEMPTS_COUNT = 2;
/** A pool is reported as out of date if its lookup has not ended this long after it was due. */
export const LOOKUP_OVERDUE_MS = 30_000;
/** Maximum number of SRV targets that one lookup resolves, in total and concurrently. */
export const LOOKUP_TARGETS_MAX = 1_000;
export const LOOKUP_TARGETS_CONCURRENT = 16;
/** An address is removed only after it was missing from this many consecutive DNS answers. */
export const MISSED_ANSWERS_MIN = 3;
/**
 * If addresses have returned after an absence, missing addresses are kept for this multiple of that absence, up to a
 * maximum.
 */
export const ABSENCE_GRACE_RATIO = 3;
export const ABSENCE_GRACE_MAX_MS = 1_800_000;
/** A DNS name is reported as failing after this long without an answer. */
export const NAME_ERROR_AFTER_MS = 10_000;

/** How often a node renews the leases of its addresses; the shortest lease lasts six times as long. */
export const RENEW_EVERY_MS = 250;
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
export const STEERING_CHECK_MS = 250;
/** Without virtual addresses, everything but the DNS view is checked only this often. */
export const STEERING_DNS_ONLY_CHECK_MS = 1_000;
/**
 * How often a node with the kernel engine checks for unresponsive holders, and how long the result is valid for early
 * takeover.
 */
export const EARLY_TAKEOVER_CHECK_MS = 40;
export const EARLY_TAKEOVER_VALID_MS = 400;
/** Maximum number of reasons why a node cannot hold addresses. More would not fit into its report. */
export const STEERING_REASONS_MAX = 256;
/**
 * How often a stopping node checks whether peers have taken over its addresses, and how long neighbors need to learn of
 * the move.
 */
export const WITHDRAW_CHECK_MS = 10;
export const NEIGHBOR_UPDATE_MS = 200;
/** How long a stopping node waits for the rule that blocks new connections, and then for handshakes in progress. */
export const STEERING_CLOSING_MAX_MS = 600;
export const HANDSHAKE_GRACE_MS = 20;
/**
 * An anycast address is withdrawn after this long without a message from the control thread.
 * That is enough for an address lifetime of 2 s.
 */
export const ANYCAST_LIFE_MS = 2_800;
/** A node acquires no address for this long after it starts, because its previous process may still hold one. */
export const STEERING_SETTLED_MS = 1_300;
/** Minimum and maximum interval at which the leader checks for expired leases. */
export const LEASE_CHECK_MIN_MS = 10;
export const LEASE_CHECK_MAX_MS = 250;
/**
 * After rebuilding the DNS records, wait this multiple of the time it took. Limits the cost to about 5% of the thread's
 * time.
 */
export const DNS_REST_RATIO = 20;
/** How often a DNS server confirms that its state is current, and for how long it may then answer NXDOMAIN. */
export const DNS_CONFIRM_EVERY_MS = 1_750;
export const DNS_CURRENT_FOR_MS = 4_000;
export const DNS_CONFIRM_RETRY_MS = 500;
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
/** Default and maximum duration of a request trace. */
export const TRACE_DEFAULT_SECONDS = 300;
export const TRACE_MAX_SECONDS = 3_600;
/** Number of traces that a node keeps, including finished ones, and the number of most recent lines kept per trace. */
export const TRACES_MAX_COUNT = 5;
export const TRACE_LINES_MAX_COUNT = 1_000;
/** Maximum length of a string in a trace line, since clients can send long values. */
export const TRACE_TEXT_MAX_CHARS = 1_024;
/** Failed requests that a node keeps. */
export const FAILURES_KEPT_COUNT = 10_000;
/** The same for connections, and for retried attempts. They never replace requests. */
export const OTHER_FAILURES_KEPT_COUNT = 2_000;
/** The length of each text in a failure, and how many of each kind one response has. */
export const FAILURE_TEXT_MAX_CHARS = 256;
export const FAILURES_SHOWN_COUNT = 100;
export const FAILURES_SHOWN_MAX_COUNT = 1_000;
/** Additional time that a drain waits for virtual addresses to move. */
export const ADDRESSES_MOVE_MAX_MS = 10_000;
/**
 * With `takeWithoutQuorum`, a node takes over unheld addresses once it has had no quorum for this long beyond the
 * longest lease.
 */
export const ORPHAN_AFTER_MS = 10_000;
/** Surviving nodes take turns at this interval, so that each one sees the addresses that the previous one took. */
export const ORPHAN_TURN_MS = 5_000;
/** Sampling interval and number of samples for the traffic charts, which cover 15 minutes. */
export const SERIES_STEP_MS = 5_000;
export const SERIES_STEPS_COUNT = 180;
/** The busiest backends are stored individually in a sample, at about 45 bytes each. The rest are summed. */
export const SERIES_BACKENDS_MAX = 1_000;
/** How long a sample waits for the counters of the proxy threads. */
export const SERIES_COLLECT_MS = 1_000;
/** Samples are requested only after this delay, so that every node has taken them. */
export const SERIES_LAG_MS = 1_500;
/** Number of its busiest backends that a node offers as candidates for the cluster-wide ranking. */
export const SERIES_RANKED_MAX = 100;
/**
 * Default and maximum number of backends listed by name in a response. The default is what a chart can show legibly.
 */
export const SERIES_SHOWN_COUNT = 7;
export const SERIES_SHOWN_MAX = 20;
/** Timeout for fetching the samples of peers. */
export const SERIES_PEER_TIMEOUT_MS = 1_500;
