/**
 * Internals below the public ports. The simulator uses them to run the real codec and store on a simulated disk and
 * network. The external log uses them to send messages to the nodes as their leader.
 */
export type { Message } from './core/messages.ts';
export type { Lane } from './core/effects.ts';
export type { Database, KeyRange, Operation, StoreHost } from './storage/host.ts';
export type { Witness } from './storage/witness.ts';
export { ByteWriter } from './codec/bytes.ts';
export { messageTag, readMessage, writeMessage } from './codec/messages.ts';
export { FrameReader, writeFrame } from './transport/framing.ts';
export { FormatError } from './codec/bytes.ts';
export { decodeBlock, encodeBlock } from './storage/records.ts';
export { entryBytes } from './codec/entries.ts';
export { applyChange, encodeConfEntry } from './core/conf-change.ts';
export { type LogClock, nextStamp, noteStamp, wallLeadOf } from './core/log-time.ts';
export { createCore, type RaftCore } from './core/raft.ts';
export type { Effect } from './core/effects.ts';
export type { Event } from './core/events.ts';
export { CORE_CONFIG } from './driver/limits.ts';
