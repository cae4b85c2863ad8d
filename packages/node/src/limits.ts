/** Limits of the node process. Each name ends with its unit. */

/** The range of the exponential backoff for restarting a crashed thread. */
export const RESTART_BACKOFF_MIN_MS = 100;
export const RESTART_BACKOFF_MAX_MS = 5_000;
/** The backoff is reset once a thread has run for this long. */
export const RESTART_HEALTHY_AFTER_MS = 30_000;

/** A thread that has not reported by then counts as loaded. */
export const LOADING_MAX_MS = 10_000;

/** The default time that open requests get to finish when the node stops. */
export const DRAIN_DEFAULT_MS = 20_000;
export const DRAIN_MAX_MS = 3_600_000;
/** The default time after which an unreachable member of a cluster with an external store is removed. */
export const FORGET_AFTER_DEFAULT_MS = 3_600_000;
export const FORGET_AFTER_MAX_MS = 90 * 86_400_000;
/**
 * The range of `snapshotEvery`. Below it, snapshots dominate the writes; above it, the log uses too much disk and
 * memory.
 */
export const SNAPSHOT_EVERY_MIN_COUNT = 50;
export const SNAPSHOT_EVERY_MAX_COUNT = 20_000;

/** The time that the control thread gets to close: after the proxy threads, or when it restarts alone. */
export const CONTROL_CLOSE_MS = 2_000;
/** Threads that are still running this long after the drain deadline are terminated. */
export const STOP_GRACE_MS = 600;

/** A terminated thread that has not exited after this long is waiting for a system call, as on a hung disk. */
export const TERMINATE_MAX_MS = 1_000;

/** How long a stopping node waits until its access log is written. */
export const ACCESS_CLOSE_MAX_MS = 5_000;

/** The control thread's heap, which holds the replicated state, pins and the uncompacted log. */
export const CONTROL_HEAP_MAX_MB = 2_048;
/**
 * The control thread's young generation, sized so that history and audit rows are collected before they are promoted.
 */
export const CONTROL_YOUNG_MAX_MB = 96;
/** The resources from Kubernetes arrive in one burst and all survive, so a larger young generation would only stay empty. */
export const KUBERNETES_YOUNG_MAX_MB = 24;
/** A witness often runs on a small machine, on which memory matters more than write throughput. */
export const WITNESS_YOUNG_MAX_MB = 6;
/** A proxy thread's heap, which holds routing tables and connections. Bodies are in Buffers outside the heap. */
export const PROXY_HEAP_MAX_MB = 768;
/**
 * A proxy thread's young generation, in which most per-request garbage is collected. Its size bounds the GC pause when
 * many objects survive, as during a large configuration change. With a much smaller one, requests and HPACK entries live
 * through two collections and reach the old generation, which costs both CPU time and memory.
 */
export const PROXY_YOUNG_MAX_MB = 48;
/** The default and the limit of the obsolete setting `warmUpMs`. */
export const WARM_UP_DEFAULT_MS = 1_500;
export const WARM_UP_MAX_MS = 60_000;
/** The minimum interval between warnings about dropped access log lines. */
export const ACCESS_DROPS_WARN_MS = 10_000;

/** The size of the span export queue. When it is full, the oldest spans are dropped. */
export const SPANS_WAITING_MAX_CHARS = 8_388_608;
/** The maximum size of one export request. Collectors accept 20 MiB by default. */
export const SPANS_REQUEST_MAX_CHARS = 1_048_576;
export const SPANS_REQUEST_MAX_MS = 10_000;
/** The interval between export requests, during which spans are batched. */
export const SPANS_EVERY_MS = 1_000;
/** The range of the exponential backoff after a failed export. */
export const SPANS_RETRY_MIN_MS = 1_000;
export const SPANS_RETRY_MAX_MS = 30_000;
/** How long a stopping node waits to export its remaining spans. */
export const SPANS_LAST_MS = 1_000;

/** How long a stopping node waits for its virtual addresses to move. After that, they move when their leases expire. */
export const WITHDRAW_MAX_MS = 3_000;

/** The intervals of liveness probes: short during startup, to report readiness quickly, and longer afterwards. */
export const STARTING_PROBE_MS = 200;
export const RUNNING_PROBE_MS = 1_000;
/**
 * A node that cannot reach its peers reports readiness after this time. It serves its last state, and its status says
 * why.
 */
export const START_WAITS_MAX_MS = 60_000;
/** Each request to extend the service manager's start timeout asks for this much time. */
export const START_EXTENSION_MS = 30_000;
/** Status texts are truncated, because service managers ignore messages that are too long. */
export const STATUS_MAX_CHARS = 600;
/** The margin added to the longest expected shutdown time that is reported to the service manager. */
export const STOP_MARGIN_MS = 10_000;

/** The lifetime of a certificate that a node issues to itself. */
export const OWN_CERTIFICATE_DAYS = 90;
/** The age at which that certificate is replaced. */
export const OWN_CERTIFICATE_RENEW_MS = 86_400_000;
export const OWN_CERTIFICATE_CHECK_MS = 10_000;

/** If the control thread is blocked for longer than this, its heartbeats end, even if it is only waiting for a CPU. */
export const CONTROL_STALL_MAX_MS = 10_000;
