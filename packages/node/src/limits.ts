/**
 * Every bound of the node process, with its unit in its name.
 */

/** Proxy threads that one node can run: a slot of shared memory each. */
export const PROXY_THREADS_MAX = 64;

/** First pause before a crashed thread is started again; doubles up to the longest one. */
export const RESTART_BACKOFF_MIN_MS = 100;
export const RESTART_BACKOFF_MAX_MS = 5_000;
/** A thread that lived this long is taken for healthy: its next crash starts from the shortest pause again. */
export const RESTART_HEALTHY_AFTER_MS = 30_000;

/** Time that established work gets when the process is asked to stop, where `drainMs` says nothing else. */
export const DRAIN_DEFAULT_MS = 4_000;
export const DRAIN_MAX_MS = 3_600_000;
/** So long a machine may be away without being taken for one that is gone for good. */
export const FORGET_AFTER_DEFAULT_MS = 3_600_000;
export const FORGET_AFTER_MAX_MS = 90 * 86_400_000;
/** For tests: below this a node would write little but snapshots; above, its log on disk and in memory would grow without need. */
export const SNAPSHOT_EVERY_MIN_COUNT = 50;
export const SNAPSHOT_EVERY_MAX_COUNT = 20_000;

/** For a control thread that is started again by itself: nobody's requests wait for it. */
export const CONTROL_CLOSE_MS = 2_000;
/** On top of the drain: threads that have not ended by then are ended. */
export const STOP_GRACE_MS = 600;

/** Heap of the control thread: replicated state, pins, the log that is not yet compacted. */
export const CONTROL_HEAP_MAX_MB = 2_048;
/** Young generation of the control thread: rows of the history and the audit trail die here without being copied. */
export const CONTROL_YOUNG_MAX_MB = 96;
/** A witness often runs on a small machine: there, memory matters more than the rate of writes. */
export const WITNESS_YOUNG_MAX_MB = 6;
/** Heap of one proxy thread. Bodies are Buffers outside of it; tables and connections are inside. */
export const PROXY_HEAP_MAX_MB = 768;
/**
 * Young generation of a proxy thread: most of what a request allocates dies here without being copied. Its size bounds the pause of
 * a collection in which much survives, as during a large change of the configuration.
 */
export const PROXY_YOUNG_MAX_MB = 12;
/** Most of what warming up gains is gained by then, also on a slow machine. */
export const WARM_UP_DEFAULT_MS = 1_500;
export const WARM_UP_MAX_MS = 60_000;
/** Lost lines of the access log are told of this often at most. */
export const ACCESS_DROPS_TOLD_MS = 10_000;

/** Spans that wait for their receiver; the oldest give way. */
export const SPANS_WAITING_MAX_CHARS = 8_388_608;
/** In one request. Receivers take 20 MiB by default. */
export const SPANS_REQUEST_MAX_CHARS = 1_048_576;
export const SPANS_REQUEST_MAX_MS = 10_000;
/** Between requests: a second's spans go together. */
export const SPANS_EVERY_MS = 1_000;
/** After a failure; doubles up to the longest one. */
export const SPANS_RETRY_MIN_MS = 1_000;
export const SPANS_RETRY_MAX_MS = 30_000;
/** For the last spans of a node that stops. */
export const SPANS_LAST_MS = 1_000;

/** Virtual addresses move to other nodes within this time when a node stops, or by themselves afterwards. */
export const WITHDRAW_MAX_MS = 3_000;

/** The threads are asked for signs of life this often: first so that a start is not longer than need be, then in service. */
export const STARTING_LOOK_MS = 200;
export const RUNNING_LOOK_MS = 1_000;
/** A node that cannot find the others counts as started after this time: it serves what it has, and its status says what it waits for. */
export const START_WAITS_MAX_MS = 60_000;
/** The service manager is asked to wait this much longer each time, while the start makes progress. */
export const START_EXTENSION_MS = 30_000;
/** A service manager ignores whole messages that are too long. */
export const STATUS_MAX_CHARS = 600;
/** Given to the service manager on top of what a stop takes at most. */
export const STOP_MARGIN_MS = 10_000;
