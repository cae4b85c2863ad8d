/**
 * Keys and values of the log in the store.
 *
 *   tail                          the newest batch: the only key that is replaced, and only where it is still the one that was read
 *   log/<first index>             the batches before it
 *   large/<index>-<id>/<n>        pieces of a command that does not fit into a batch
 *   snapshot/<cluster>            the newest snapshot: its description and where its pieces are
 *   snapshots/<index>-<id>/<n>    those
 *   owner/<cluster>               proof of the cluster secret; since 0.3.0, and ignored by earlier versions
 *   nodes/<replica>               sign of life of a node
 *
 * A batch is one line of JSON, for people who look, and then its entries as a block of the embedded log.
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

/** Where the bytes of an entry are that has none in the batch. */
export interface Large {
  /** Of the entry in its batch. */
  readonly at: number;
  readonly folder: string;
  readonly pieces: number;
}

export interface Head {
  readonly cluster: string;
  /** As in the settings of the nodes: one of another name has come to the wrong place. */
  readonly name: string;
  readonly first: Index;
  readonly last: Index;
  readonly term: Term;
  /** Who does what only one node may do; '' where nobody. */
  readonly leader: ReplicaId;
  readonly members: readonly ReplicaId[];
  /** Mark of the entry before the first. */
  readonly after?: string;
  readonly large?: readonly Large[];
}

export interface Batch {
  readonly head: Head;
  /** Term of the entry before the first. */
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

/** A restored node writes its snapshot before it knows whether its cluster will be the one in the store. */
export function manifestKey(cluster: string): string {
  return `snapshot/${cluster}`;
}

export function ownerKey(cluster: string): string {
  return `owner/${cluster}`;
}

export function firstOf(key: string): Index {
  return Number(key.slice(-INDEX_DIGITS));
}

/** A place for pieces that nobody else writes to; in the order of `index`. */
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
 * Tells entries of equal index and term apart: where the database is restored, a second history begins, and whoever has more of the first
 * one must not go on in it.
 */
export function markOf({ origin, seq, stampMs }: Entry): string {
  return `${origin}/${seq}/${stampMs}`;
}

export function encodeBatch({ head, prevTerm, entries }: Batch): Buffer {
  const line = Buffer.from(`${JSON.stringify({ format: FORMAT, ...head })}\n`);
  return Buffer.concat([line, encodeBlock(entries, prevTerm)]);
}

/** Throws where it is no batch, or one of a later format. */
export function decodeHead(value: Uint8Array): Head {
  return headAndEnd(value).head;
}

export function decodeBatch(value: Uint8Array): Batch {
  const { head, end } = headAndEnd(value);
  // Entries alias the bytes that they are read from, and live on.
  const block = Buffer.from(value.subarray(end));
  const { prevTerm, entries } = decodeBlock(block, head.first);
  if (entries.length !== head.last - head.first + 1 || entries[0]?.index !== head.first)
    throw new FormatError(`the batch ${head.first} holds other entries`);
  return { head, prevTerm, entries };
}

function headAndEnd(value: Uint8Array): { readonly head: Head; readonly end: number } {
  const end = value.indexOf(0x0a) + 1;
  const head = parse(value.subarray(0, end)) as (Head & { readonly format?: number }) | null;
  if (end === 0 || head === null) throw new FormatError('something other than Flotilla has written here');
  if (head.format !== FORMAT)
    throw new FormatError(`the log has format ${head.format}; this version reads ${FORMAT}: install a newer one`);
  return { head, end };
}

export function encodeManifest(manifest: Manifest): Buffer {
  return Buffer.from(JSON.stringify(manifest));
}

export function decodeManifest(value: Uint8Array): Manifest {
  const manifest = parse(value) as Manifest | null;
  if (manifest === null) throw new FormatError('the description of the snapshot is damaged');
  return manifest;
}

export function parse(value: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(value).toString()) as unknown;
  } catch {
    return null;
  }
}
