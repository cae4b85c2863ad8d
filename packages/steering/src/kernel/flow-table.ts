/**
 * Encodes and decodes the flow table of a listener for transfer between nodes. Input from peers may be corrupt, so it
 * is either accepted or rejected as a whole.
 */
import type { FlowTable } from '@flotilla/shared';
import { SYNCS_PER_IDLE_COUNT, BUCKETS_COUNT, FLOWS_MAX_COUNT } from './limits.ts';

/**
 * A listener's current and previous bucket tables, the time since they changed, and how long the node has tracked them.
 */
export interface History {
  readonly fresh: Int32Array;
  readonly previous: Int32Array;
  /** The hash of `previous`. */
  readonly wasBySource: boolean;
  readonly unchangedMs: number;
  readonly followedMs: number;
}

export interface Flow {
  /** The slot of the flow's backend. */
  readonly slot: number;
  /** The remaining lifetime as a fraction of the idle timeout, from 0 to `LIFE_PARTS`. */
  readonly life: number;
}

/** Flows by client address, client port and virtual address, as encoded by `flowKey`. */
export type Flows = ReadonlyMap<bigint, Flow>;

/** The value of `life` that equals a full idle timeout. */
export const LIFE_PARTS = 0xffff;
const DESTINATION_BYTES = 4;
const FLOW_BYTES = 10;
/** A bucket needs four bytes, because slots use all 16-bit values and -1 means no backend. */
const BUCKET_BYTES = 4;

/** Combines a client's IPv4 address or the hash of its IPv6 address, its port, and the hash of the virtual address. */
export function flowKey(address: number, port: number, destination: number): bigint {
  return (BigInt(destination) << 48n) | (BigInt(address) << 16n) | BigInt(port);
}

export function parseFlowKey(key: bigint): Readonly<Record<'address' | 'port' | 'destination', number>> {
  return { address: Number((key >> 16n) & 0xffff_ffffn), port: Number(key & 0xffffn), destination: Number(key >> 48n) };
}

/** An entry with the destination 0 applies to the client's connections that have no entry of their own. */
function wildcardOf(key: bigint): bigint {
  return BigInt.asUintN(48, key);
}

/** Returns the entries to write after a peer has sent its flows. */
export function flowUpdates(received: Flows, known: Flows): Flows {
  const updates = new Map([...received].filter(([key, flow]) => isNewer(flow, known.get(key))));
  const covered = [...known].filter(([key]) => key !== wildcardOf(key) && updates.has(wildcardOf(key)));
  for (const [wildcard, entries] of Map.groupBy(covered, ([key]) => wildcardOf(key))) {
    const flow = updates.get(wildcard);
    if (flow === undefined || entries.some(([, { slot }]) => slot === flow.slot)) continue;
    // This node has missed that the client reused its port, and its outdated entries would hide the wildcard.
    for (const [key, own] of entries) if (!received.has(key) && isNewer(flow, own)) updates.set(key, flow);
  }
  return updates;
}

/** Whether a flow that another node reports replaces this node's entry for the same client port. */
export function isNewer({ slot, life }: Flow, known: Flow | undefined): boolean {
  if (known === undefined) return true;
  // The client has reused its port, and one of the two nodes has missed that:
  // the more recent entry is the live connection.
  if (slot !== known.slot) return life > known.life;
  // Replace the entry only if the flow has been active since the last sync.
  return life - known.life > LIFE_PARTS / SYNCS_PER_IDLE_COUNT / 2;
}

export function encodeFlowTable({ fresh, previous, ...rest }: History, flows: Flows): FlowTable {
  const bytes = Buffer.alloc(flows.size * FLOW_BYTES);
  const destinations = Buffer.alloc(flows.size * DESTINATION_BYTES);
  let at = 0;
  for (const [key, { slot, life }] of flows) {
    const { address, port, destination } = parseFlowKey(key);
    destinations.writeUInt32BE(destination, (at / FLOW_BYTES) * DESTINATION_BYTES);
    bytes.writeUInt32BE(address, at);
    bytes.writeUInt16BE(port, at + 4);
    bytes.writeUInt16BE(slot, at + 6);
    at = bytes.writeUInt16BE(life, at + 8);
  }
  return {
    ...rest,
    fresh: packTable(fresh),
    former: packTable(previous),
    flows: bytes.toString('base64'),
    destinations: destinations.toString('base64'),
  };
}

/** Decodes a flow table from a peer. Returns null if the value is not a valid one. */
export function decodeFlowTable(value: unknown): { readonly history: History; readonly flows: Flows } | null {
  const fields = (value ?? {}) as Partial<Record<keyof FlowTable, unknown>>;
  const { unchangedMs, followedMs, wasBySource } = fields;
  const fresh = readTable(fields.fresh);
  const previous = readTable(fields.former);
  const flows = readFlows(fields.flows, fields.destinations);
  if (fresh === null || previous === null || flows === null || !isAge(unchangedMs) || !isAge(followedMs)) return null;
  if (typeof wasBySource !== 'boolean') return null;
  return { history: { fresh, previous, unchangedMs, followedMs, wasBySource }, flows };
}

function readFlows(value: unknown, packedDestinations: unknown): Flows | null {
  const bytes = readBytes(value);
  if (bytes === null || bytes.length % FLOW_BYTES !== 0 || bytes.length > FLOWS_MAX_COUNT * FLOW_BYTES) return null;
  const destinations = readBytes(packedDestinations);
  if (destinations?.length !== (bytes.length / FLOW_BYTES) * DESTINATION_BYTES) return null;
  const flows = new Map<bigint, Flow>();
  for (let at = 0; at < bytes.length; at += FLOW_BYTES) {
    const destination = destinations.readUInt32BE((at / FLOW_BYTES) * DESTINATION_BYTES);
    const key = flowKey(bytes.readUInt32BE(at), bytes.readUInt16BE(at + 4), destination);
    flows.set(key, { slot: bytes.readUInt16BE(at + 6), life: bytes.readUInt16BE(at + 8) });
  }
  return flows;
}

function packTable(table: Int32Array): string {
  const bytes = Buffer.alloc(table.length * BUCKET_BYTES);
  for (const [bucket, slot] of table.entries()) bytes.writeInt32BE(slot, bucket * BUCKET_BYTES);
  return bytes.toString('base64');
}

function readTable(value: unknown): Int32Array | null {
  const bytes = readBytes(value);
  if (bytes?.length !== BUCKETS_COUNT * BUCKET_BYTES) return null;
  return Int32Array.from({ length: BUCKETS_COUNT }, (_, bucket) => bytes.readInt32BE(bucket * BUCKET_BYTES));
}

function readBytes(value: unknown): Buffer | null {
  return typeof value === 'string' ? Buffer.from(value, 'base64') : null;
}

function isAge(value: unknown): value is number {
  return typeof value === 'number' && Number.isFinite(value) && value >= 0;
}
