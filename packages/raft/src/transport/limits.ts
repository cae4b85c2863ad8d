/** Limits of the TCP transport. */

export const FRAME_CONTROL_MAX_BYTES = 1024 * 1024;
export const FRAME_BULK_MAX_BYTES = 16 * 1024 * 1024;
/** Maximum frame size before a peer is authenticated. */
export const FRAME_HANDSHAKE_MAX_BYTES = 4096;

/** Maximum bytes queued for a slow peer. Messages that do not fit are dropped and counted. */
export const QUEUE_CONTROL_MAX_BYTES = 1024 * 1024;
export const QUEUE_BULK_MAX_BYTES = 16 * 1024 * 1024;

export const HANDSHAKE_TIMEOUT_MS = 3_000;
/** How long a gracefully closed connection waits for the peer to close its side. */
export const LINGER_MS = 1_000;
/** Maximum number of unauthenticated connections. Beyond this, the oldest is closed. */
export const HANDSHAKES_MAX_COUNT = 128;

/** Timeout for connecting and completing the handshake. */
export const DIAL_TIMEOUT_MS = 2_000;
/** A dial with no response for this long is restarted when the peer connects, since the network has recovered. */
export const DIAL_STALE_MS = 200;
export const RECONNECT_MIN_MS = 50;
export const RECONNECT_MAX_MS = 1_000;
/** After a peer closes the connection, how long the redial may take before its process is presumed dead. */
export const RESET_CHECK_TIMEOUT_MS = 100;
/** If a peer closes a connection that was idle for longer than this, the cause is a timeout and not a crash. */
export const RESET_IDLE_MAX_MS = 1_500;

/** Interval for checking whether connections need a ping or have timed out. */
export const WATCH_EVERY_MS = 250;
export const PING_EVERY_MS = 500;
export const IDLE_TIMEOUT_MS = 2_000;
/** Added to the ping interval of links with a paced learner. The sum also suits a peer with the normal idle timeout. */
export const QUIET_SLACK_MS = 500;
/** How long a standby peer stays connected after it was last needed. */
export const STANDBY_HOLD_MS = 5_000;
/** A node that has received no message for this long dials its standby peers, one per interval. */
export const STANDBY_SEARCH_AFTER_MS = 3_000;
export const STANDBY_SEARCH_EVERY_MS = 1_000;
/** Idle timeout for snapshot streams. It is longer because the receiver may be writing to a slow disk. */
export const SNAPSHOT_IDLE_TIMEOUT_MS = 30_000;
/** Maximum number of unknown members of a newer configuration that are accepted provisionally. */
export const PROVISIONAL_PEERS_MAX_COUNT = 16;
/** Maximum number of addresses to try for one peer. */
export const ADDRESSES_MAX_COUNT = 8;
export const PORT_MAX = 65_535;
/** A second process with the same identity is rejected if the first has sent data within this time. */
export const IDENTITY_HELD_MS = 1_000;

/** The heartbeat thread starts sending when the timer of Raft's thread is this late. */
export const STALL_AFTER_MS = 40;
export const STALL_HEARTBEAT_EVERY_MS = 100;
/** Heartbeats during announced work end after this long, even if the thread has mostly waited for a CPU. */
export const ANNOUNCED_STALL_MAX_MS = 120_000;
/** A heartbeat lane is idle between stalls. The kernel's probes keep it open in firewalls, and wake no thread. */
export const TCP_KEEP_ALIVE_MS = 15_000;

export const SNAPSHOT_FRAME_BYTES = 256 * 1024;
/** Number of received chunks that may wait for the disk before the stream is paused. */
export const SNAPSHOT_WAITING_MAX_COUNT = 8;
/** A snapshot transfer fails if the receiver neither reads nor responds for this long. Its disk may be slow. */
export const SNAPSHOT_RESPONSE_TIMEOUT_MS = 60_000;

export const FORMATION_POLL_EVERY_MS = 100;
export const FORMATION_LOG_EVERY_MS = 5_000;
export const FORMATION_HELLO_TIMEOUT_MS = 2_000;

/** A rejection is logged once per peer and code within this interval. */
export const LOG_REPEAT_MS = 10_000;
/** Nodes disagree on their members for a moment when one starts or joins. Only a longer disagreement is a problem. */
export const NOT_MEMBER_GRACE_MS = 30_000;

export const WRITE_SLAB_BYTES = 64 * 1024;
