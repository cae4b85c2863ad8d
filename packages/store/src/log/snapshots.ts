/** Reads and writes snapshots in the store, compacts the log that they cover, and creates new logs. */
import type { Index, ReplicaId, SnapshotMeta } from '@flotilla/raft';
import { EntryKind } from '@flotilla/raft';
import type { Pair, Store, Stored } from '../port.ts';
import { BATCH_MAX_ENTRIES_COUNT, TRAILING_ENTRIES_COUNT } from './limits.ts';
import { readPieces, writePieces } from './pieces.ts';
import {
  decodeManifest,
  encodeBatch,
  encodeManifest,
  folderSpan,
  logKey,
  type Manifest,
  manifestKey,
  newFolder,
  TAIL,
} from './records.ts';
import type { Surplus } from './retention.ts';

/** Creates the log in an empty store. Returns null if another node created it first. */
export type Seed = () => Promise<Stored | null>;

export interface FoundSnapshot {
  readonly meta: SnapshotMeta;
  readonly chunks: (offsetBytes: number) => AsyncIterable<Uint8Array>;
}

export async function readSnapshot(store: Store, cluster: string): Promise<FoundSnapshot | null> {
  const stored = await store.get(manifestKey(cluster));
  if (stored === null) return null;
  const { meta, folder, pieces } = decodeManifest(stored.value);
  const chunks = async function* (offsetBytes: number): AsyncGenerator<Uint8Array> {
    let before = 0;
    for await (const piece of readPieces(store, folder, pieces)) {
      if (before + piece.length > offsetBytes) yield piece.subarray(Math.max(0, offsetBytes - before));
      before += piece.length;
    }
  };
  return { meta, chunks };
}

/**
 * Publishes a snapshot and compacts the log that it covers. Returns false if the store already has one at least as new.
 */
export async function writeSnapshot(
  store: Store,
  options: {
    readonly cluster: string;
    readonly meta: SnapshotMeta;
    readonly chunks: AsyncIterable<Uint8Array>;
    /** The number of entries to retain before the snapshot. */
    readonly trailing: number;
  },
): Promise<boolean> {
  const { cluster, meta, chunks, trailing } = options;
  const key = manifestKey(cluster);
  const before = await store.get(key);
  const previous = before === null ? null : decodeManifest(before.value);
  if (previous !== null && previous.meta.index >= meta.index) return false;
  const folder = newFolder('snapshots', meta.index);
  const manifest: Manifest = { meta, folder, pieces: await writePieces(store, folder, chunks) };
  const value = encodeManifest(manifest);
  const version = await store.replace({ key, value, version: before?.version ?? null });
  if (version === null && !(await isCurrent(store, key, folder))) return false;
  // Keep the previous snapshot for readers in progress. Remove all older pieces, including orphaned ones.
  await store.remove(folderSpan('snapshots', previous?.meta.index ?? 0));
  // Keep the batch that contains the snapshot's last entry, because the log continues in it.
  await removeLog(store, meta.index - Math.max(trailing, BATCH_MAX_ENTRIES_COUNT));
  return true;
}

async function isCurrent(store: Store, key: string, folder: string): Promise<boolean> {
  const stored = await store.get(key);
  return stored !== null && decodeManifest(stored.value).folder === folder;
}

async function removeLog(store: Store, to: Index): Promise<void> {
  if (to <= 0) return;
  await store.remove({ from: logKey(0), to: logKey(to) });
  // Keep a margin, because pieces can be filed under an earlier index than their entry's.
  if (to > TRAILING_ENTRIES_COUNT) await store.remove(folderSpan('large', to - TRAILING_ENTRIES_COUNT));
}

/** Removes batches before their pieces, so that no batch refers to missing pieces. */
export async function removeSurplus(store: Store, { keepFrom, folders }: Surplus): Promise<void> {
  if (keepFrom > 0) await store.remove({ from: logKey(0), to: logKey(keepFrom) });
  for (const folder of folders) await store.remove({ from: `${folder}/`, to: `${folder}0` });
}

export interface NewLog {
  readonly cluster: string;
  readonly name: string;
  readonly replica: ReplicaId;
  /** The snapshot that the log continues from, or null for a new cluster. */
  readonly snapshot: SnapshotMeta | null;
  readonly chunks: (meta: SnapshotMeta) => AsyncIterable<Uint8Array>;
  /** Records to write before the log is created. */
  readonly first?: readonly Pair[];
}

/** Writes the first entry, which decides which cluster owns the store. Returns null if another node wrote it first. */
export async function createLog(
  store: Store,
  { cluster, name, replica, snapshot, chunks, first = [] }: NewLog,
): Promise<Stored | null> {
  // Do not compact: another node may win the race, and its log must stay intact.
  if (snapshot !== null)
    await writeSnapshot(store, { cluster, meta: snapshot, chunks: chunks(snapshot), trailing: Infinity });
  const prevTerm = snapshot?.term ?? 0;
  const [index, term] = [(snapshot?.index ?? 0) + 1, prevTerm + 1];
  const head = { cluster, name, first: index, last: index, term, leader: '', members: [replica] };
  const noop = { index, term, kind: EntryKind.noop, stampMs: Date.now(), origin: '', seq: 0, data: new Uint8Array(0) };
  const value = encodeBatch({ head, prevTerm, entries: [noop] });
  const version = await store.replace({ key: TAIL, value, version: null, first });
  return version === null ? null : { value, version };
}
