/**
 * How a node comes to its cluster in a store. With an empty disk it enters the one that is there, or begins one; any number may do so at
 * the same time. With the state of a cluster on its disk it goes on with that, whether the store answers or not.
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
import { NAMESAKE_BEATS, RETRY_MAX_MS } from './limits.ts';
import { Ownership } from './ownership.ts';
import { read } from './reader.ts';
import { beatKey, encodeBatch, logKey, markOf, membershipOf, TAIL } from './records.ts';
import { beginLog } from './snapshots.ts';
import { StoreNode, type StoreNodeOptions } from './store-node.ts';
import { WrongStore } from './wrong-store.ts';

const CLUSTER_ID_BYTES = 16;
const STORE_FORMAT = 1;

export interface OpenStoreLogOptions extends Omit<StoreNodeOptions, 'seed' | 'isFormer' | 'ownership'> {
  /** '' if the cluster has none. */
  readonly clusterSecret: string;
  readonly replica: ReplicaId;
  readonly signal: AbortSignal;
  /** What it waits for, for people. */
  readonly onProgress: (text: string) => void;
}

/** Resolves when this node belongs to a cluster; rejects with STOPPED when `signal` aborts. */
export async function openStoreLog(options: OpenStoreLogOptions): Promise<{ log: StoreNode; recovered: Recovered }> {
  const { storage, replica, store, clusterName } = options;
  const ownership = new Ownership(store, options.clusterSecret);
  let { recovered } = options;
  if (recovered.identity === null) {
    const clusterId = await enter(options, ownership).catch(async (error: unknown) => {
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
  // One that was restored or recovered holds all there is: its state may begin the log of an empty store.
  const isWhole = snapshot !== null && entries.length === 0 && isAlone(conf, replica);
  const seed = async (): Promise<Stored | null> =>
    beginLog(store, {
      cluster: identity?.clusterId ?? '',
      name: clusterName,
      replica,
      snapshot,
      chunks: (meta) => storage.readSnapshot(meta),
      first: [await ownership.founding(identity?.clusterId ?? '')],
    });
  const isFormer = !conf.voters.includes(STORE_REPLICA);
  recovered = underStore(recovered, isFormer);
  return { log: new StoreNode({ ...options, recovered, ownership, seed: isWhole ? seed : null, isFormer }), recovered };
}

function isAlone({ voters, votersOutgoing }: ConfState, replica: ReplicaId): boolean {
  return voters.length === 1 && voters[0] === replica && votersOutgoing.length === 0;
}

/** What a log of its own has left behind: the store decides from now on, and nobody votes. */
function underStore(recovered: Recovered, isFormer: boolean): Recovered {
  const { snapshot, initialConf, hard, entries } = recovered;
  const follow = (conf: ConfState): ConfState =>
    conf.voters.includes(STORE_REPLICA) ? conf : membershipOf([...conf.voters, ...conf.learners]);
  return {
    ...recovered,
    // The store gives only what is committed, and may not be there to say so.
    hard: isFormer ? hard : { ...hard, commit: Math.max(hard.commit, entries.at(-1)?.index ?? 0) },
    initialConf: follow(initialConf),
    snapshot: snapshot === null ? null : { ...snapshot, conf: follow(snapshot.conf) },
  };
}

/** Answers the cluster, of which this replica is a member then. */
async function enter(
  { store, replica, clusterName, logger, signal, onProgress }: OpenStoreLogOptions,
  ownership: Ownership,
): Promise<string> {
  let reason = '';
  const silent = new Set<ReplicaId>();
  for (;;) {
    if (signal.aborted) throw new RaftError('STOPPED', 'stopped while waiting for the store');
    try {
      const stored = await store.get(TAIL);
      const cluster = randomBytes(CLUSTER_ID_BYTES).toString('hex');
      const found =
        stored === null
          ? await beginLog(store, {
              cluster,
              name: clusterName,
              replica,
              snapshot: null,
              chunks: () => none(),
              first: [await ownership.founding(cluster)],
            })
          : await join(store, stored, { replica, clusterName, silent, ownership });
      if (found !== null) return read(found.value).head.cluster;
    } catch (error) {
      if (errorText(error) !== reason)
        logger.warn({ reason: errorText(error) }, `cannot enter the cluster in ${store.name} yet`);
      reason = errorText(error);
      // Whoever was silent before may be back after it.
      silent.clear();
      onProgress(`waiting for ${store.name}: ${reason}`);
      await sleep(RETRY_MAX_MS, undefined, { signal }).catch(() => undefined);
    }
  }
}

async function* none(): AsyncGenerator<Uint8Array> {}

/** Null where another write was quicker. */
async function join(
  store: Store,
  stored: Stored,
  own: {
    readonly replica: ReplicaId;
    readonly clusterName: string;
    readonly silent: Set<ReplicaId>;
    readonly ownership: Ownership;
  },
): Promise<Stored | null> {
  const { head, entries } = read(stored.value);
  const { replica, clusterName, silent } = own;
  if (head.name !== clusterName) throw new WrongStore('OTHER_NAME', head.name);
  if (head.members.includes(replica)) return stored;
  await own.ownership.check(head.cluster);
  const former = head.members.filter((member) => replicaName(member) === replicaName(replica));
  const doubtful = former.filter((member) => !silent.has(member));
  if (doubtful.length > 0) {
    await Promise.all(doubtful.map((member) => refuseAlive(store, member)));
    for (const member of doubtful) silent.add(member);
    // That took a while, in which others wrote.
    return null;
  }
  const steps: ConfStep[] = [
    ...former.map((id) => ({ op: 'remove' as const, id })),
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
    // Time goes on with the next entry of a node that knows it.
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
      ...(last === undefined ? {} : { after: markOf(last) }),
    },
    prevTerm: head.term,
    entries: [entry],
  });
  const first = [{ key: logKey(head.first), value: stored.value }];
  const version = await store.replace({ key: TAIL, value, version: stored.version, first });
  return version === null ? null : { value, version };
}

/** A name stands for one node at a time. One whose disk is lost gives no sign of life. */
async function refuseAlive(store: Store, member: ReplicaId): Promise<void> {
  const before = await store.get(beatKey(member));
  if (before === null) return;
  await sleep(NAMESAKE_BEATS * store.beatMs);
  const after = await store.get(beatKey(member));
  if (after !== null && after.version !== before.version)
    throw new Error(`another node with the id ${replicaName(member)} is running. Choose another id, or stop it`);
}
