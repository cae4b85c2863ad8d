/** Snapshots in the store: what a node without the log reads, and what the log before it may be removed for. */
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

/** Begins the log of an empty store. Null where another node was quicker. */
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

/** Makes this snapshot the one of the store, unless that has a newer one, and removes what it stands for. */
export async function writeSnapshot(
  store: Store,
  own: {
    readonly cluster: string;
    readonly meta: SnapshotMeta;
    readonly chunks: AsyncIterable<Uint8Array>;
    /** Entries to keep behind it. */
    readonly trailing: number;
  },
): Promise<boolean> {
  const { cluster, meta, chunks, trailing } = own;
  const key = manifestKey(cluster);
  const before = await store.get(key);
  const former = before === null ? null : decodeManifest(before.value);
  if (former !== null && former.meta.index >= meta.index) return false;
  const folder = newFolder('snapshots', meta.index);
  const manifest: Manifest = { meta, folder, pieces: await writePieces(store, folder, chunks) };
  const value = encodeManifest(manifest);
  const version = await store.replace({ key, value, version: before?.version ?? null });
  if (version === null && !(await isCurrent(store, key, folder))) return false;
  // Whoever reads the former one may finish; what broke off before it goes as well.
  await store.remove(folderSpan('snapshots', former?.meta.index ?? 0));
  // The batch that its last entry stands in is needed: the log goes on there.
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
  // Their pieces may have been written when the log was shorter.
  if (to > TRAILING_ENTRIES_COUNT) await store.remove(folderSpan('large', to - TRAILING_ENTRIES_COUNT));
}

/** The batches go first, so that none remains without its pieces. */
export async function removeSurplus(store: Store, { keepFrom, folders }: Surplus): Promise<void> {
  if (keepFrom > 0) await store.remove({ from: logKey(0), to: logKey(keepFrom) });
  for (const folder of folders) await store.remove({ from: `${folder}/`, to: `${folder}0` });
}

export interface Beginning {
  readonly cluster: string;
  readonly name: string;
  readonly replica: ReplicaId;
  /** What the log continues; null for a new cluster. */
  readonly snapshot: SnapshotMeta | null;
  readonly chunks: (meta: SnapshotMeta) => AsyncIterable<Uint8Array>;
  /** Written before the log exists. */
  readonly first?: readonly Pair[];
}

/** The first entry decides which cluster is in the store. */
export async function beginLog(
  store: Store,
  { cluster, name, replica, snapshot, chunks, first = [] }: Beginning,
): Promise<Stored | null> {
  // Another node may be quicker: nothing of its log is to be removed.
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
