/** Limits of the etcd client. Those of etcd are its defaults (`etcd --help`): a server with smaller ones says so in its errors. */

/** Before another member is asked too. Enough for an election, and for two that hang, within the time of a call. */
export const PATIENCE_MS = 1_000;
/** Before the members are asked once more; an election takes one to two seconds. */
export const RETRY_PAUSE_MS = 100;
/** Before a dead connection is tried anew. */
export const RECONNECT_MS = { least: 100, most: 1_000 } as const;
/** Before a name is looked up again: members in containers come back with other addresses. */
export const RESOLVE_EVERY_MS = 5_000;

/** Servers end connections with more than one ping in 5 s (`--grpc-keepalive-min-time`). */
export const PING_EVERY_MS = 10_000;
export const PING_TIMEOUT_MS = 3_000;
/** Followers make sure that often that the member is there and has told them everything. */
export const CHECK_EVERY_MS = 1_000;
export const CHECK_TIMEOUT_MS = 2_000;

/** Of a transaction: servers take 1.5 MiB (`--max-request-bytes`), of which keys and framing need some. */
export const TRANSACTION_MAX_BYTES = 1_536 * 1_024 - 32 * 1_024;
/** Two fit into a transaction. */
export const VALUE_MAX_BYTES = 700 * 1_024;

/** Of one answer: the default of gRPC. */
export const ANSWER_MAX_BYTES = 4 * 1_024 * 1_024;
/** How much a list aims at. */
export const LIST_BYTES = 1_024 * 1_024;
/** How many pairs a list asks for. Of the largest, `least` fit into an answer; the server reads `most` of them before we can object. */
export const LIST_COUNT = { least: 4, most: 100 } as const;

export const BEAT_MS = 500;
/** Values that were replaced so long ago are forgotten. */
export const HISTORY_MS = 600_000;
/** A history that reaches back this far is reported. */
export const HISTORY_WARN_MS = 86_400_000;
