/**
 * Bootstraps a node whose log is in a store. A node with an empty disk joins the existing cluster or creates one, and
 * any number of nodes may do so concurrently. A node that has state on disk starts from it, even if the store is
 * unreachable.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ConfState,
  type ConfStep,
  EntryKind,
  RaftError,
  type Recovered,
  type ReplicaId,
  replicaName,
  STORE_REPLICA,
} from '@flotilla/raft';
import { applyChange, encodeConfEntry } from '@flotilla/raft/internals';
import { errorText } from '@flotilla/shared';
import type { Store, Stored } from '../port.ts';
import { DUPLICATE_CHECK_BEATS, RETRY_MAX_MS } from './limits.ts';
import { Ownership } from './ownership.ts';
import { read } from './reader.ts';
import { beatKey, encodeBatch, logKey, fingerprintOf, membershipOf, TAIL } from './records.ts';
import { createLog } from './snapshots.ts';
import { StoreNode, type StoreNodeOptions } from './store-node.ts';
import { WrongStore } from './wrong-store.ts';

const CLUSTER_ID_BYTES = 16;
const STORE_FORMAT = 1;

export interface OpenStoreLogOptions extends Omit<StoreNodeOptions, 'seed' | 'wasEmbedded' | 'ownership'> {
  /** Returns the current cluster secret, which may be empty, and the others that are accepted. */
  readonly clusterSecrets: () => readonly [string, ...string[]];
  readonly replica: ReplicaId;
  readonly signal: AbortSignal;
  /** Receives a human-readable description of what the node is waiting for. */
  readonly onProgress: (text: string) => void;
}

/** Resolves when this node belongs to a cluster; rejects with STOPPED when `signal` aborts. */
export async function openStoreLog(options: OpenStoreLogOptions): Promise<{ log: StoreNode; recovered: Recovered }> {
  const { storage, replica, store, clusterName } = options;
  const ownership = new Ownership(store, options.clusterSecrets);
  let { recovered } = options;
  if (recovered.identity === null) {
    const clusterId = await joinOrCreate(options, ownership).catch(async (error: unknown) => {
      await store.close();
      throw error;
    });
    const identity = { clusterId, replica, format: STORE_FORMAT, createdMs: Date.now() };
    const conf = membershipOf([replica]);
    await storage.initialise(identity, conf);
    recovered = { ...recovered, identity, initialConf: conf, reserved: null };
  }
  const { identity, snapshot, entries } = recovered;
  const conf = snapshot?.conf ?? recovered.initialConf;
  // A restored or recovered node has the complete state, so it may seed the log of an empty store.
  const hasCompleteState = snapshot !== null && entries.length === 0 && isAlone(conf, replica);
  const seed = async (): Promise<Stored | null> =>
    createLog(store, {
      cluster: identity?.clusterId ?? '',
      name: clusterName,
      replica,
      snapshot,
      chunks: (meta) => storage.readSnapshot(meta),
      first: [await ownership.initialRecord(identity?.clusterId ?? '')],
    });
  const wasEmbedded = !conf.voters.includes(STORE_REPLICA);
  recovered = convertToStoreMembership(recovered, wasEmbedded);
  return {
    log: new StoreNode({ ...options, recovered, ownership, seed: hasCompleteState ? seed : null, wasEmbedded }),
    recovered,
  };
}

function isAlone({ voters, votersOutgoing }: ConfState, replica: ReplicaId): boolean {
  return voters.length === 1 && voters[0] === replica && votersOutgoing.length === 0;
}

/** Converts state left by an embedded Raft log, so that the store is the only voter and all nodes are learners. */
function convertToStoreMembership(recovered: Recovered, wasEmbedded: boolean): Recovered {
  const { snapshot, initialConf, hard, entries } = recovered;
  const convert = (conf: ConfState): ConfState =>
    conf.voters.includes(STORE_REPLICA) ? conf : membershipOf([...conf.voters, ...conf.learners]);
  return {
    ...recovered,
    // The store delivers only committed entries, so all local entries are committed even if the store is unreachable
    // now.
    hard: wasEmbedded ? hard : { ...hard, commit: Math.max(hard.commit, entries.at(-1)?.index ?? 0) },
    initialConf: convert(initialConf),
    snapshot: snapshot === null ? null : { ...snapshot, conf: convert(snapshot.conf) },
  };
}

/** Joins or creates the cluster, retrying until it succeeds. Returns the cluster ID. */
async function joinOrCreate(
  { store, replica, clusterName, logger, signal, onProgress }: OpenStoreLogOptions,
  ownership: Ownership,
): Promise<string> {
  let reason = '';
  const deadReplicas = new Set<ReplicaId>();
  for (;;) {
    if (signal.aborted) throw new RaftError('STOPPED', 'stopped while waiting for the store');
    try {
      const stored = await store.get(TAIL);
      const cluster = randomBytes(CLUSTER_ID_BYTES).toString('hex');
      const found =
        stored === null
          ? await createLog(store, {
              cluster,
              name: clusterName,
              replica,
              snapshot: null,
              chunks: () => none(),
              first: [await ownership.initialRecord(cluster)],
            })
          : await join(store, stored, { replica, clusterName, silent: deadReplicas, ownership });
      if (found !== null) return read(found.value).head.cluster;
    } catch (error) {
      if (errorText(error) !== reason)
        logger.warn({ reason: errorText(error) }, `cannot join the cluster in ${store.name} yet`);
      reason = errorText(error);
      // A replica that seemed dead before the error may be alive again afterwards.
      deadReplicas.clear();
      onProgress(`waiting for ${store.name}: ${reason}`);
      await sleep(RETRY_MAX_MS, undefined, { signal }).catch(() => undefined);
    }
  }
}

async function* none(): AsyncGenerator<Uint8Array> {}

/** Adds this replica to the membership. Returns null if the caller must read the tail again and retry. */
async function join(
  store: Store,
  stored: Stored,
  options: {
    readonly replica: ReplicaId;
    readonly clusterName: string;
    readonly silent: Set<ReplicaId>;
    readonly ownership: Ownership;
  },
): Promise<Stored | null> {
  const { head, entries } = read(stored.value);
  const { replica, clusterName, silent: deadReplicas } = options;
  if (head.name !== clusterName) throw new WrongStore('OTHER_NAME', head.name);
  if (head.members.includes(replica)) return stored;
  await options.ownership.check(head.cluster);
  const sameName = head.members.filter((member) => replicaName(member) === replicaName(replica));
  const unchecked = sameName.filter((member) => !deadReplicas.has(member));
  if (unchecked.length > 0) {
    await Promise.all(unchecked.map((member) => assertNotRunning(store, member)));
    for (const member of unchecked) deadReplicas.add(member);
    // Other nodes have probably written during the wait, so read the tail again.
    return null;
  }
  const steps: ConfStep[] = [
    ...sameName.map((id) => ({ op: 'remove' as const, id })),
    { op: 'add-learner', id: replica },
  ];
  const change = { steps, context: new Uint8Array(0) };
  const conf = applyChange(membershipOf(head.members), change);
  if (conf === null) throw new Error(`${replica} cannot become a member`);
  const { large: _of, ...before } = head;
  const index = head.last + 1;
  const last = entries.at(-1);
  const entry = {
    index,
    term: head.term,
    kind: EntryKind.conf,
    // Reuse the last timestamp, because this node does not know the log time yet.
    stampMs: last?.stampMs ?? 0,
    origin: replica,
    seq: 0,
    data: encodeConfEntry({ change, conf }),
  };
  const value = encodeBatch({
    head: {
      ...before,
      first: index,
      last: index,
      members: conf.learners,
      ...(last === undefined ? {} : { after: fingerprintOf(last) }),
    },
    prevTerm: head.term,
    entries: [entry],
  });
  const first = [{ key: logKey(head.first), value: stored.value }];
  const version = await store.replace({ key: TAIL, value, version: stored.version, first });
  return version === null ? null : { value, version };
}

/** Throws if an existing replica with this node's name still sends heartbeats. */
async function assertNotRunning(store: Store, member: ReplicaId): Promise<void> {
  const before = await store.get(beatKey(member));
  if (before === null) return;
  await sleep(DUPLICATE_CHECK_BEATS * store.beatMs);
  const after = await store.get(beatKey(member));
  if (after !== null && after.version !== before.version)
    throw new Error(`another node with the id ${replicaName(member)} is running. Choose another id, or stop it`);
}
