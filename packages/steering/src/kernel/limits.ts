/** Sizes and waiting times of the rules by which the kernel serves listeners. */

/** Places of a table of backends. A prime, and never another one: nodes of all versions must agree, and every connection would move. */
export const BUCKETS_COUNT = 4_093;
/** Of the hash that finds the place of a connection: without one, each node would draw its own. */
export const HASH_SEED = 0x464c4f54;
/** Before the rules by which connections outlive the move of an address. */
export const RULES_PRIORITY = -10;
/** Before the rules that pass packets of unknown connections to other nodes, and before those of firewalls. */
export const REFUSALS_PRIORITY = -310;
/** Connections of one listener that are remembered because their place has another backend now; of those beyond, some break. */
export const FLOWS_MAX_COUNT = 262_144;
/** After one side has ended a connection, the other may go on for so long. */
export const CLOSING_S = 300;
/** Against a limit, a connection counts for so long after its client's last packet: an end by its backend cannot be seen here. */
export const COUNTED_S = 60;
/** … and one that its backend does not accept, for so long. */
export const HANDSHAKE_S = 3;
/** The kernel gives the room of ended connections to new ones so often. */
export const ROOM_FREED_MS = 100;
/** Connections of which the other nodes are told, for each listener. */
export const TOLD_MAX_PER_SECOND = 5_000;
/** All rules of 64 listeners with 100 backends each take two seconds. */
export const LOAD_MAX_MS = 15_000;
/** Rules outlive the last listener by this long: its addresses may still be here, and connections would be refused. */
export const KEEP_RULES_MS = 3_000;
/** By then clients have heard where the addresses of a dead node are. Its next run may wait for this process to end. */
export const HEARD_MS = 1_000;
/** How often counters are read, and a failed load is repeated. */
export const LOOK_EVERY_MS = 5_000;
/** Nodes notice one after the other that nothing has changed for long. Until all have, they tell each other of connections. */
export const TOLD_LONGER_MS = 60_000;
/** What the others remember is asked for so many times while a silent connection is remembered, so that none is forgotten that lives. */
export const ASKED_PER_IDLE_COUNT = 4;
/** The shortest time between two questions, and how much longer than the answer took it is. */
export const ASK_AGAIN_MS = 30_000;
export const ASK_REST_RATIO = 100;
/** A node that starts waits for their answers before it holds an address. */
export const START_MAX_MS = 15_000;
/** One question to one of them. */
export const ASK_MAX_MS = 40_000;
/** To list all connections of one listener: a quarter of a million take 12 s on a busy machine. */
export const LIST_MAX_MS = 30_000;
/** Connections that one call of `nft` gets. */
export const FLOWS_AT_ONCE_COUNT = 8_192;
/** TCP connections of one listener whose clients can be told that their backend is gone. The others notice when they send. */
export const OPEN_MAX_COUNT = 262_144;
/** To list that many takes `nft` 26 s on a slow machine. */
export const OPEN_LIST_MAX_MS = 120_000;
/** Packets that follow the end of a connection come within this time. */
export const ENDED_S = 5;
/** Twice: a packet can get lost, and the node that gets the answer may not have the new rules yet. */
export const WAKE_AFTER_MS = [0, 3_000];
/** So many clients are woken between two rests, in which the process renews its addresses. */
export const WAKE_AT_ONCE_COUNT = 64;
export const WAKE_REST_MS = 5;
/** The rule for that ends by itself if the process dies. */
export const WAKE_RULE_S = 30;
/** ICMP messages that are read or sent for path MTU discovery. */
export const RELAYED_MAX_PER_SECOND = 5_000;
