/**
 * What a node remembers of the connections of a listener, as it tells other nodes. Pure. What comes from outside may be damaged: either
 * all of it is taken, or nothing.
 */
import type { KernelMemory } from '@flotilla/shared';
import { ASKED_PER_IDLE_COUNT, BUCKETS_COUNT, FLOWS_MAX_COUNT } from './limits.ts';

/** Since when a node has known a listener, and where connections may be that began before the last changes. */
export interface History {
  readonly fresh: Int32Array;
  readonly former: Int32Array;
  readonly unchangedMs: number;
  readonly followedMs: number;
}

export interface Flow {
  /** Of its backend. */
  readonly slot: number;
  /** It is forgotten when it is silent for so long, in parts of the longest silence. */
  readonly life: number;
}

/** By client: see `flowKey`. */
export type Flows = ReadonlyMap<number, Flow>;

/** What `life` is a part of. */
export const LIFE_PARTS = 0xffff;
const PORTS_COUNT = 0x1_0000;
const FLOW_BYTES = 10;
/** All values of two bytes are slots, and a place can have none. */
const PLACE_BYTES = 4;

/** Of 4 bytes that stand for a client's address, and its port. */
export function flowKey(address: number, port: number): number {
  return address * PORTS_COUNT + port;
}

export function placeOfFlow(key: number): { readonly address: number; readonly port: number } {
  return { address: Math.floor(key / PORTS_COUNT), port: key % PORTS_COUNT };
}

/** Whether a flow that another node reports replaces this node's entry for the same client port. */
export function isNews({ slot, life }: Flow, known: Flow | undefined): boolean {
  if (known === undefined) return true;
  // The client has reused its port, and one of the two nodes has missed that: the more recent entry is the live connection.
  if (slot !== known.slot) return life > known.life;
  // It was active since this node last asked.
  return life - known.life > LIFE_PARTS / ASKED_PER_IDLE_COUNT / 2;
}

export function packMemory({ fresh, former, ...ages }: History, flows: Flows): KernelMemory {
  const bytes = Buffer.alloc(flows.size * FLOW_BYTES);
  let at = 0;
  for (const [key, { slot, life }] of flows) {
    const { address, port } = placeOfFlow(key);
    bytes.writeUInt32BE(address, at);
    bytes.writeUInt16BE(port, at + 4);
    bytes.writeUInt16BE(slot, at + 6);
    at = bytes.writeUInt16BE(life, at + 8);
  }
  return { ...ages, fresh: packTable(fresh), former: packTable(former), flows: bytes.toString('base64') };
}

/** Null where it is none. */
export function readMemory(value: unknown): { readonly history: History; readonly flows: Flows } | null {
  const told = (value ?? {}) as Partial<Record<keyof KernelMemory, unknown>>;
  const { unchangedMs, followedMs } = told;
  const fresh = readTable(told.fresh);
  const former = readTable(told.former);
  const flows = readFlows(told.flows);
  if (fresh === null || former === null || flows === null || !isAge(unchangedMs) || !isAge(followedMs)) return null;
  return { history: { fresh, former, unchangedMs, followedMs }, flows };
}

function readFlows(value: unknown): Flows | null {
  const bytes = readBytes(value);
  if (bytes === null || bytes.length % FLOW_BYTES !== 0 || bytes.length > FLOWS_MAX_COUNT * FLOW_BYTES) return null;
  const flows = new Map<number, Flow>();
  for (let at = 0; at < bytes.length; at += FLOW_BYTES) {
    const key = flowKey(bytes.readUInt32BE(at), bytes.readUInt16BE(at + 4));
    flows.set(key, { slot: bytes.readUInt16BE(at + 6), life: bytes.readUInt16BE(at + 8) });
  }
  return flows;
}

function packTable(table: Int32Array): string {
  const bytes = Buffer.alloc(table.length * PLACE_BYTES);
  for (const [place, slot] of table.entries()) bytes.writeInt32BE(slot, place * PLACE_BYTES);
  return bytes.toString('base64');
}

function readTable(value: unknown): Int32Array | null {
  const bytes = readBytes(value);
  if (bytes?.length !== BUCKETS_COUNT * PLACE_BYTES) return null;
  return Int32Array.from({ length: BUCKETS_COUNT }, (_, place) => bytes.readInt32BE(place * PLACE_BYTES));
}

function readBytes(value: unknown): Buffer | null {
  return typeof value === 'string' ? Buffer.from(value, 'base64') : null;
}

function isAge(value: unknown): value is number {
  return typeof value === 'number' && Number.isFinite(value) && value >= 0;
}
