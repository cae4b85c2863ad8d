/** The limits and timeouts of the control plane's core, and those that features share. Each name includes its unit. */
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

/**
 * After an idle period, changed weights, states and verdicts are published after this delay, or at once if a client is
 * waiting.
 */
export const PUBLISH_DELAY_MS = 2;
/** Publishing interval under continuous changes. Each publication wakes every proxy thread. */
export const PUBLISH_EVERY_MS = 16;
/** If the log time of the proxy threads is off by more than this, an empty delta corrects it. */
export const PUBLISH_CLOCK_LAG_MS = 2_000;
/** How long a scrape waits for the counters of the proxy threads. */
export const COLLECT_TIMEOUT_MS = 250;
/** How long a starting control thread waits for the proxy threads to report their active index. */
export const THREAD_REPORT_TIMEOUT_MS = 1_000;

export const LIVENESS_CHECK_MS = 500;

export const WATCH_CLIENTS_MAX = 256;
/** Number of events buffered for watchers that reconnect. */
export const WATCH_BUFFER_COUNT = 4_096;
export const WATCH_HEARTBEAT_MS = 15_000;
export const WATCH_BACKLOG_MAX_BYTES = 1024 * 1024;

/** Number of cluster events kept for the event list. Actions are recorded separately, in the audit trail. */
export const EVENTS_KEPT_COUNT = 1_000;
/** If this many backends of a pool go down or recover at once, they are reported as one event. */
export const EVENTS_SUMMED_COUNT = 4;
/** A node records an event after this long without a quorum. */
export const QUORUM_MISSED_MS = 2_000;

/** Longer YAML is parsed in a worker thread, whose heap is limited to a base size plus a multiple of the text size. */
export const YAML_INLINE_MAX_CHARS = 32_768;
export const YAML_HEAP_BASE_MB = 256;
export const YAML_HEAP_RATIO = 16;
/** The part of the node's memory that this heap may take at most. */
export const YAML_HEAP_MEMORY_RATIO = 1 / 3;
export const YAML_JOBS_MAX_COUNT = 8;
/** Log time advances at least this often. */
export const LEADER_TICK_MS = 1_000;
/** Random part of a replica id. */
export const INCARNATION_BYTES = 8;
/** How often a node with a full disk checks for free space, and how much it needs to reopen its store. */
export const SPACE_CHECK_MS = 1_000;
export const SPACE_TO_RETURN_BYTES = 64 * 1024 * 1024;
/** The free file descriptors that a node needs to start a new control thread and reopen its store. */
export const DESCRIPTORS_TO_RETURN_COUNT = 128;
/** Number of stores of fenced replicas that are kept in the data directory. The oldest are deleted first. */
export const FENCED_STORES_KEPT_COUNT = 2;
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
/** Once the API requires TLS, connections without it get this long. One of them may wait for `upgrade finish`. */
export const PLAINTEXT_LINGER_MS = 3_000;
export const JOIN_RETRY_MS = 1_000;
/** Timeout for a request to another node's API. */
export const NODE_CALL_TIMEOUT_MS = 6_000;
/** Maximum age of a signed call between nodes, in log time. Limits replay of captured requests. */
export const NODE_CALL_AGE_MAX_MS = 60_000;
export const NODE_RESPONSE_MAX_BYTES = 4 * 1024 * 1024;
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
/** Bounds both the log since the last snapshot and the part that is kept from before it. */
export const LOG_PART_MAX_BYTES = 64 * 1024 * 1024;
export const LOG_PART_MEMORY_RATIO = 1 / 64;
/**
 * Digests are compared at every multiple of this index, and twice per second of log time. Hashing this rarely is cheap:
 * in a busy cluster, most history rows are deleted before they would be hashed.
 */
export const DIGEST_EVERY_COUNT = 16_384;
/** Enough digests to cover the last half minute. */
export const DIGESTS_KEPT_COUNT = 64;
/** How often writes check whether the leader still has a quorum. */
export const QUORUM_CHECK_MS = 5;
export const CLUSTER_ID_BYTES = 16;
/** Entries that recovery applies at once. */
export const RECOVERY_BATCH_COUNT = 1_024;
/** Entries that `flotilla log` decodes at once. */
export const LOG_READ_BATCH_COUNT = 256;

/** Sampling interval of the traffic charts. */
export const SERIES_STEP_MS = 5_000;

/** The leader considers a member dead after this long without a heartbeat. */
export const LIVENESS_TIMEOUT_MS = 3_000;
/**
 * Maximum number of entries that a learner may lag behind when it is promoted. Allows for entries that arrive
 * meanwhile.
 */
export const PROMOTION_LAG_MAX = 512;
/** A learner is not promoted if it has not responded for this long. */
export const PROMOTION_IDLE_MAX_MS = 1_000;
