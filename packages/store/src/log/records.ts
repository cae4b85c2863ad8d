/**
 * Keys and values of the log in the store.
 *
 *   tail                          the latest batch; the only log key that is replaced, always by compare-and-swap
 *   log/<first index>             earlier batches
 *   large/<index>-<id>/<n>        pieces of a command that does not fit into a batch
 *   snapshot/<cluster>            the manifest of the latest snapshot
 *   snapshots/<index>-<id>/<n>    pieces of a snapshot
 *   owner/<cluster>               proof of the cluster secret
 *   nodes/<replica>               the heartbeat of a node
 *
 * A batch is a human-readable line of JSON, followed by its entries in the block format of the embedded log.
 */
import { randomBytes } from 'node:crypto';
import {
  type ConfState,
  type Entry,
  type Index,
  type ReplicaId,
  type SnapshotMeta,
  STORE_REPLICA,
} from '@flotilla/raft';
import type { Term } from '@flotilla/raft';
import { decodeBlock, encodeBlock, FormatError } from '@flotilla/raft/internals';
import type { KeySpan } from '../port.ts';

export const TAIL = 'tail';
const FORMAT = 1;
const INDEX_DIGITS = 16;
const PIECE_DIGITS = 6;
const ID_BYTES = 6;

/** The location of an entry's data if it is stored outside the batch. */
export interface Large {
  /** The entry's position in its batch. */
  readonly at: number;
  readonly folder: string;
  readonly pieces: number;
}

export interface Head {
  readonly cluster: string;
  /** The cluster name from the node settings, which detects nodes that are configured with the wrong store. */
  readonly name: string;
  readonly first: Index;
  readonly last: Index;
  readonly term: Term;
  /** The current leader, or '' if there is none. */
  readonly leader: ReplicaId;
  readonly members: readonly ReplicaId[];
  /** The fingerprint of the entry that precedes this batch. */
  readonly after?: string;
  readonly large?: readonly Large[];
}

export interface Batch {
  readonly head: Head;
  /** The term of the entry that precedes this batch. */
  readonly prevTerm: Term;
  readonly entries: readonly Entry[];
}

export interface Manifest {
  readonly meta: SnapshotMeta;
  readonly folder: string;
  readonly pieces: number;
}

const number = (value: number, digits: number): string => String(value).padStart(digits, '0');

export function logKey(first: Index): string {
  return `log/${number(first, INDEX_DIGITS)}`;
}

/**
 * The key includes the cluster ID, because a restored node writes its snapshot before it knows whether it wins the
 * bootstrap.
 */
export function manifestKey(cluster: string): string {
  return `snapshot/${cluster}`;
}

export function ownerKey(cluster: string): string {
  return `owner/${cluster}`;
}

export function firstOf(key: string): Index {
  return Number(key.slice(-INDEX_DIGITS));
}

/** Returns a unique folder for pieces. Folders sort by `index`. */
export function newFolder(kind: 'large' | 'snapshots', index: Index): string {
  return `${kind}/${number(index, INDEX_DIGITS)}-${randomBytes(ID_BYTES).toString('hex')}`;
}

export function folderSpan(kind: 'large' | 'snapshots', to: Index): KeySpan {
  return { from: `${kind}/`, to: `${kind}/${number(to, INDEX_DIGITS)}` };
}

export function pieceKey(folder: string, piece: number): string {
  return `${folder}/${number(piece, PIECE_DIGITS)}`;
}

export function beatKey(replica: ReplicaId): string {
  return `nodes/${replica}`;
}

export const BEATS: KeySpan = { from: 'nodes/', to: 'nodes0' };

export function membershipOf(members: readonly ReplicaId[]): ConfState {
  const learners = [...members].sort();
  return { voters: [STORE_REPLICA], votersOutgoing: [], learners, learnersNext: [], autoLeave: false };
}

/**
 * Returns a fingerprint that distinguishes entries with the same index and term. Restoring the database forks the
 * history, and a node that has entries of the old history must not continue in the new one.
 */
export function fingerprintOf({ origin, seq, stampMs }: Entry): string {
  return `${origin}/${seq}/${stampMs}`;
}

export function encodeBatch({ head, prevTerm, entries }: Batch): Buffer {
  const line = Buffer.from(`${JSON.stringify({ format: FORMAT, ...head })}\n`);
  return Buffer.concat([line, encodeBlock(entries, prevTerm)]);
}

/** Throws if the value is not a batch or has a newer format. */
export function decodeHead(value: Uint8Array): Head {
  return headAndEnd(value).head;
}

export function decodeBatch(value: Uint8Array): Batch {
  const { head, end } = headAndEnd(value);
  // Copy the bytes, because the decoded entries refer to them and outlive this call.
  const block = Buffer.from(value.subarray(end));
  const { prevTerm, entries } = decodeBlock(block, head.first);
  if (entries.length !== head.last - head.first + 1 || entries[0]?.index !== head.first)
    throw new FormatError(`the entries of batch ${head.first} do not match its header`);
  return { head, prevTerm, entries };
}

function headAndEnd(value: Uint8Array): { readonly head: Head; readonly end: number } {
  const end = value.indexOf(0x0a) + 1;
  const head = parse(value.subarray(0, end)) as (Head & { readonly format?: number }) | null;
  if (end === 0 || head === null) throw new FormatError('the value was not written by Flotilla');
  if (head.format !== FORMAT)
    throw new FormatError(`the log has format ${head.format}; this version reads ${FORMAT}: install a newer one`);
  return { head, end };
}

export function encodeManifest(manifest: Manifest): Buffer {
  return Buffer.from(JSON.stringify(manifest));
}

export function decodeManifest(value: Uint8Array): Manifest {
  const manifest = parse(value) as Manifest | null;
  if (manifest === null) throw new FormatError('the snapshot manifest is corrupt');
  return manifest;
}

export function parse(value: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(value).toString()) as unknown;
  } catch {
    return null;
  }
}
