/**
 * Recovers from permanent quorum loss by turning one surviving data directory into a single-node cluster with a new
 * cluster ID and incarnation. This is an operator's last resort and never runs automatically.
 *
 * All entries on this disk are kept, even those not known to be committed, because they may have been acknowledged to a
 * client. Entries that only the lost nodes had are lost. The old store is kept next to the new one. The other nodes
 * have the old cluster ID, so they must be wiped before they rejoin.
 */
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { EntryKind, LevelStorage, type Recovered, RaftError, type SnapshotMeta } from '@flotilla/raft';
import { CLUSTER_ID_BYTES, RECOVERY_BATCH_COUNT } from '../limits.ts';
import { ClusterStateMachine, encodeCommand } from '../state-machine/index.ts';
import { nameOf, newReplicaId } from '../host/cluster-host.ts';

export interface Recovery {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly formerClusterId: string;
  readonly replica: string;
  /** The log index at which the new cluster starts. */
  readonly index: number;
  readonly revision: number;
  /** The number of retained entries that were not known to be committed. */
  readonly uncommittedCount: number;
  /** IDs of the members that were removed. */
  readonly removed: readonly string[];
  /** The path to which the old store was moved. */
  readonly formerStore: string;
  /** The old cluster had found that the state of this replica differs from that of the majority. */
  readonly wasFenced: boolean;
  /** An operator has drained this node, so the new cluster serves no traffic until that is undone. */
  readonly isDrained: boolean;
}

const STORE = 'raft';
/** Temporary directory that is renamed to `STORE` once it is complete. */
const FRESH_STORE = 'raft.recovering';
const PREVIOUS_STORE = 'raft.before-recovery-';

/**
 * Completes a recovery that was interrupted after the old store was moved aside, at which point the new store is
 * complete. Call it before checking for a store, because a node without one starts as a new node. Returns true if it
 * completed a recovery.
 */
export function finishRecovery(dataDir: string): boolean {
  const [store, fresh] = [join(dataDir, STORE), join(dataDir, FRESH_STORE)];
  if (existsSync(store) || !existsSync(fresh)) return false;
  if (!readdirSync(dataDir).some((name) => name.startsWith(PREVIOUS_STORE))) return false;
  renameSync(fresh, store);
  return true;
}

/** Recovers a data directory. The node must be stopped. The old store is only moved once the new one is complete. */
export async function recoverDataDir(dataDir: string): Promise<Recovery> {
  const store = join(dataDir, STORE);
  finishRecovery(dataDir);
  if (!existsSync(store)) throw new RaftError('DAMAGED', `${dataDir} is not the data directory of a node`);
  const previous = new LevelStorage({ directory: store });
  const fresh = join(dataDir, FRESH_STORE);
  // The old store stays locked meanwhile. A node that opened it would write into the new one after the renames.
  let recovery: Omit<Recovery, 'formerStore'>;
  try {
    recovery = await writeRecovered(previous, dataDir);
  } finally {
    await previous.close();
  }
  const formerStore = join(dataDir, `${PREVIOUS_STORE}${Date.now()}`);
  renameSync(store, formerStore);
  renameSync(fresh, store);
  return { ...recovery, formerStore };
}

/** Opens the old store, and writes the store of the new cluster next to it. */
async function writeRecovered(previous: LevelStorage, dataDir: string): Promise<Omit<Recovery, 'formerStore'>> {
  const machine = new ClusterStateMachine();
  const recovered = await previous.open();
  await replay(previous, recovered, machine);
  const { identity, hard, entries, snapshot } = recovered;
  if (identity === null)
    throw new RaftError('DAMAGED', `${dataDir} does not belong to a cluster yet; start the node normally`);
  const nodeId = nameOf(identity.replica);
  const end = entries.at(-1) ?? snapshot;
  const removed = [...machine.state.members.keys()].filter((id) => id !== nodeId).sort();
  const drain = machine.state.drains.get(nodeId);
  const wasFenced = drain?.fence?.replica === identity.replica;
  const isDrained = drain !== undefined && (drain.fence === undefined || drain.fence.drainedFor !== undefined);
  const term = Math.max(hard.term, end?.term ?? 0) + 1;
  const newCluster = { nodeId, removed, term, author: 'flotilla recover' };
  const { clusterId, replica, index } = await writeNewCluster(join(dataDir, FRESH_STORE), machine, newCluster);
  const uncommittedCount = Math.max(0, (end?.index ?? 0) - hard.commit);
  const { revision } = machine.state.meta;
  const formerClusterId = identity.clusterId;
  return {
    nodeId,
    clusterId,
    formerClusterId,
    replica,
    index,
    revision,
    uncommittedCount,
    removed,
    wasFenced,
    isDrained,
  };
}

async function replay(store: LevelStorage, recovered: Recovered, machine: ClusterStateMachine): Promise<void> {
  const { faults, snapshot, entries, firstIndex } = recovered;
  if (faults.length > 0) throw new RaftError('DAMAGED', `the store is damaged: ${faults.join('; ')}`);
  if (snapshot !== null) await machine.restore(snapshot, store.readSnapshot(snapshot));
  const count = entries.length;
  for (let at = Math.max(0, (snapshot?.index ?? 0) + 1 - firstIndex); at < count; at += RECOVERY_BATCH_COUNT) {
    machine.apply(entries.slice(at, Math.min(at + RECOVERY_BATCH_COUNT, count)));
  }
}

/**
 * Writes the store of a new cluster, with a snapshot of `machine` and this node as its only voter. The given members are
 * removed, so that the cluster does not wait for them.
 */
export async function writeNewCluster(
  directory: string,
  machine: ClusterStateMachine,
  { nodeId, removed, term, author }: { nodeId: string; removed: readonly string[]; term: number; author: string },
): Promise<Pick<Recovery, 'clusterId' | 'replica' | 'index'>> {
  const stampMs = Date.now();
  const first = machine.state.meta.index + 1;
  machine.prepareNewCluster(stampMs);
  machine.apply(
    removed.map((id, at) => ({
      index: first + at,
      term,
      kind: EntryKind.normal,
      stampMs,
      origin: '',
      seq: 0,
      data: encodeCommand({ v: 1, type: 'member.remove', id, author }),
    })),
  );
  const { index } = machine.state.meta;
  const replica = newReplicaId(nodeId);
  const clusterId = randomBytes(CLUSTER_ID_BYTES).toString('hex');
  const conf = { voters: [replica], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  const captured = machine.capture();
  const chunks: Uint8Array[] = [];
  const hash = createHash('sha256');
  let sizeBytes = 0;
  for await (const chunk of captured.chunks) {
    const copy = Uint8Array.from(chunk);
    hash.update(copy);
    chunks.push(copy);
    sizeBytes += copy.length;
  }
  const checksum = hash.digest('hex');
  const meta: SnapshotMeta = { index, term, conf, digest: captured.digest, sizeBytes, checksum };
  rmSync(directory, { recursive: true, force: true });
  const store = new LevelStorage({ directory });
  try {
    await store.open();
    await store.initialise({ clusterId, replica, format: 1, createdMs: Date.now() }, conf);
    const sink = await store.receiveSnapshot(meta);
    for (const chunk of chunks) await sink.write(chunk);
    await sink.finish();
    const hard = { term, vote: null, commit: index };
    await store.persist({ hard, truncateFrom: null, append: [], installSnapshot: meta });
  } finally {
    await store.close();
  }
  return { clusterId, replica, index };
}
