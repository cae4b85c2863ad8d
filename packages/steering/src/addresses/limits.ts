/** Timeouts and sizes of virtual addresses. */

export const PASS_EVERY_MS = 1_000;
/** Between an event of the kernel and the pass that it causes. */
export const EVENT_DELAY_MS = 5;
/** This process removes an address this long before its lease ends, unless the kernel already has. */
export const LEASE_MARGIN_MS = 50;
/** An extension waits for its best moment unless it gains more than this. It then comes this early, because timers can be late. */
export const EXTEND_AT_ONCE_GAIN_MS = 200;
export const EXTEND_LEAD_MS = 30;
/** An address that the kernel refused is offered to it again after a minute, then after twice as long, and so on. */
export const REFUSED_MIN_MS = 60_000;
export const REFUSED_MAX_MS = 3_600_000;
/** A change can undo another: deleting the last IPv4 address of an interface removes its routes. So a pass plans several times. */
export const PLAN_ROUNDS_COUNT = 4;
/** An address that another program has removed may be on its way to another machine for this long. */
export const FOREIGN_GONE_MS = 5_000;
/** An address that another program has just added is announced at these times: neighbors may still send to the node that had it. */
export const FOREIGN_ANNOUNCE_AFTER_MS = [0, 1_000, 2_000, 3_000, 4_000];
/** The last announcement is later than that of any node that takes over early. */
export const ANNOUNCE_AFTER_MS = [0, 100, 500, 2_000];
export const ANNOUNCE_EVERY_MS = 30_000;
/** After an early takeover, the holder or its successor has announced the address by then. */
export const STAND_IN_MAX_MS = 3_000;
/** A planned move waits this long for the rules that preserve connections. The previous holder serves meanwhile. */
export const RULES_WAIT_MS = 3_000;
/** A handover ends when the previous holder has had no connection for this long. By then all announcements were sent. */
export const HANDOVER_IDLE_MS = 5_000;
/** A cloud sends clients to the previous holder until the next holder's hook has taken effect. */
export const HANDOVER_IDLE_WITH_HOOK_MS = 90_000;
export const HANDOVER_CHECK_MS = 900;
/** During a handover, SYNs are remembered for this long, because a handshake with a SYN cookie has no socket yet. */
export const HANDSHAKE_S = 3;
/** The same for connections that this machine has closed, for as long as their sockets stay in FIN_WAIT2 or TIME_WAIT. */
export const CLOSING_S = 60;
export const HANDSHAKES_MAX_COUNT = 262_144;
/** An address without a lease is taken after this many unanswered ARP probes (RFC 5227). */
export const PROBES_COUNT = 3;
export const PROBE_EVERY_MS = 1_000;
/** While an address is held without a lease, another machine's claim to it is noticed within this time. */
export const ORPHAN_CHECK_MS = 20;
/** Nodes broadcast a beacon on the interfaces of their addresses. An interface that receives none for too long is suspect. */
export const BEACON_EVERY_MS = 900;
export const BEACON_TIMEOUT_MS = 5_000;
/** Packets of unknown anycast connections that are passed to the next node. Further ones are answered here. */
export const ECMP_MAX_PER_SECOND = 20_000;
export const ECMP_BURST_COUNT = 5_000;
/** By then all nodes know that one has left. */
export const ECMP_LAST_S = 5;
/** ICMP errors that are copied to another node. */
export const ICMP_MAX_PER_SECOND = 1_000;
