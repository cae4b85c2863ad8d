/** Timeouts and limits for managing virtual addresses. */

export const PASS_EVERY_MS = 1_000;
/** The interval of an agent that has never had an address or a port, and so has nothing to repair. */
export const UNUSED_PASS_EVERY_MS = 30_000;
/** Delay between a kernel event and the reconciliation pass that it triggers. */
export const EVENT_DELAY_MS = 5;
/** This process removes an address this long before its lease ends, unless the kernel already has. */
export const LEASE_MARGIN_MS = 50;
/** Replaces `LEASE_MARGIN_MS` for an address behind the lease gate, which closes on time by itself. */
export const GATED_MARGIN_MS = 10;
const SHORT_STEPS_MS = [20, 40, 80, 120, 160, 180, 200, 220, 230, 240, 280, 340, 380, 480, 580, 730, 980, 1_200];
/** These reach the longest lease. They are an eighth apart, so the gate stays open for the lifetime of the address. */
const LONG_STEPS_MS = Array.from({ length: 33 }, (_, at) => Math.floor(1_350 * 1.125 ** at));
/** The times for which the gate can be opened. */
export const GATE_STEPS_MS = [...SHORT_STEPS_MS, ...LONG_STEPS_MS];
/** How long the gate blocks an address after it has closed. It must exceed the address lifetime. */
export const GATE_CLOSED_MS = 10_000;
/** If too little of a lease remains for a whole second, the lifetime is extended behind the gate this long before its end. */
export const GATED_EXTEND_LEAD_MS = 500;
/** The kernel may process a frame late, so the gate counts as broken only after failing for this long. */
export const GATE_FAILING_MAX_MS = 1_000;
/**
 * An address lifetime is extended at once if that gains more than this.
 * Otherwise the extension waits for the best time.
 */
export const EXTEND_AT_ONCE_GAIN_MS = 200;
/** A scheduled extension runs this much early, because timers can be late. */
export const EXTEND_LEAD_MS = 30;
/** The backoff for EACCES starts only after this long, because network managers disable IPv6 briefly. */
export const DENIED_GRACE_MS = 1_000;
/** Bounds of the exponential backoff after the kernel rejects an address. */
export const REFUSED_MIN_MS = 60_000;
export const REFUSED_MAX_MS = 3_600_000;
/**
 * Planning rounds per pass. One change can undo another: deleting an interface's last IPv4 address removes its routes.
 */
export const PLAN_ROUNDS_COUNT = 4;
/**
 * How long a conflict lasts after another program removes the address, since it may be moving it to another machine.
 */
export const FOREIGN_GONE_MS = 5_000;
/**
 * Delays for announcing an address that another program has added: neighbors may still send to the node that held it.
 */
export const FOREIGN_ANNOUNCE_AFTER_MS = [0, 1_000, 2_000, 3_000, 4_000];
/** Delays for announcing a newly added address. The last one falls after any announcement from an early takeover. */
export const ANNOUNCE_AFTER_MS = [0, 100, 500, 2_000];
export const ANNOUNCE_EVERY_MS = 30_000;
/** Duration of an early takeover. By then the holder or its successor has announced the address. */
export const EARLY_TAKEOVER_MAX_MS = 3_000;
/** A planned move waits this long for the rules that preserve connections. The previous holder serves meanwhile. */
export const RULES_WAIT_MS = 3_000;
/** A handover ends when the previous holder has had no connection for this long. All announcements are sent by then. */
export const HANDOVER_IDLE_MS = 5_000;
/**
 * Replaces `HANDOVER_IDLE_MS` if there is a hook: a cloud routes to the previous holder until the hook takes effect.
 */
export const HANDOVER_IDLE_WITH_HOOK_MS = 90_000;
/** Covers the time from the release of an address until its next holder has announced it. */
export const HANDOVER_QUIET_MS = 5_000;
export const HANDOVER_CHECK_MS = 900;
/** How often a stopping node checks whether its closed connections still have data to send. */
export const FLUSH_CHECK_MS = 50;
/** During a handover, SYNs are remembered for this long, because a handshake with a SYN cookie has no socket yet. */
export const HANDSHAKE_S = 3;
/** During a handover, closed connections are remembered for this long, which covers FIN_WAIT2 and TIME_WAIT. */
export const CLOSING_S = 60;
export const HANDSHAKES_MAX_COUNT = 262_144;
/** An address without a lease is taken after this many unanswered probes (RFC 5227). */
export const PROBES_COUNT = 3;
export const PROBE_EVERY_MS = 1_000;
/** While an address is held without a lease, another machine's claim to it is noticed within this time. */
export const ORPHAN_CHECK_MS = 20;
/** Interval and timeout of the beacons that nodes broadcast to detect an interface that receives nothing. */
export const BEACON_EVERY_MS = 900;
export const BEACON_TIMEOUT_MS = 5_000;
/** Rate limit for forwarding packets of unknown anycast connections. Excess packets are handled locally. */
export const ECMP_MAX_PER_SECOND = 20_000;
export const ECMP_BURST_COUNT = 5_000;
/** How long the ECMP rules outlive the process. By then all peers know that the node has left. */
export const ECMP_LAST_S = 5;
/** Rate limit for copying ICMP errors to another node. */
export const ICMP_MAX_PER_SECOND = 1_000;

/** Connections that DNAT forwards have no sockets to watch. They get the default grace period of a Kubernetes pod. */
export const HANDOVER_FORWARDED_MS = 30_000;
