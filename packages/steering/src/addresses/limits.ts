/** Waiting times of virtual addresses. */

/** The kernel removes an address so much later than asked for at most: measured 30 to 110 ms. */
export const KERNEL_SLACK_MS = 130;
/** Of that, what `ip` may take at most; after more the time that is left is looked at again. */
export const COMMAND_MAX_MS = 20;
/** An address that could not be taken away is tried again after this long. */
export const AGAIN_AFTER_MS = 200;
/** An address that this machine refused is offered to it again after a minute, then after twice as long, and so on. */
export const REFUSED_MIN_MS = 60_000;
export const REFUSED_MAX_MS = 3_600_000;
/** How often interfaces are looked at for addresses of other programs. */
export const LOOK_EVERY_MS = 1_000;
/** An address that another program has removed may be on its way to another machine for so long. */
export const FOREIGN_GONE_MS = 5_000;
/** One that another program has just put here is announced for so long. */
export const FOREIGN_NEW_MS = 5_000;
/** Neighbours that missed an announcement hear the next one. */
export const ANNOUNCE_EVERY_MS = 30_000;
/** After the first announcement. The last one is later than that of any node that stands in. */
export const ANNOUNCE_AGAIN_MS = [100, 500, 2_000];
/** By then the holder has announced its address again, or another node has. */
export const STAND_IN_MAX_MS = 3_000;
/** Any command but `ip`. */
export const TOOL_MAX_MS = 5_000;
/** Rules for connections that outlive a move: no address waits longer for them. */
export const RULES_MAX_MS = 700;
/** Connections that came by a former holder are recognised by those that are not ours: so many of ours are remembered. */
export const OWN_FLOWS_MAX_COUNT = 262_144;
export const OWN_FLOW_IDLE_S = 3_600;
/** Packets of anycast connections that may belong to another node: more than these are answered here. */
export const STRAYS_MAX_PER_SECOND = 20_000;
export const STRAYS_BURST_COUNT = 5_000;
/** By then all nodes know that one has left. */
export const STRAYS_LAST_S = 5;
