/**
 * Keeps a node from running a second cluster beside the one that it belonged to. Nodes with several initial members
 * are protected by cluster formation. A node that is alone is its own majority, and needs these checks instead.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  clusterIdOf,
  decodeConfEntry,
  EntryKind,
  type ConfState,
  RaftError,
  type Recovered,
  replicaName,
  type TcpTransport,
} from '@flotilla/raft';
import { DATA_FILES, errorText, formatHostPort, type HostPort, parseHostPort } from '@flotilla/shared';
import { replicasOf } from '../host/cluster-host.ts';
import type { ControlSettings } from '../ports.ts';

/** Throws if a node from `flotilla init`, which has no data, would create a cluster for the second time. */
export function assertMayCreateCluster(settings: ControlSettings): void {
  const { initialJoinToken = null, peers, dataDir, nodeId } = settings;
  // Only `init` writes this setting. `tlsCaKey` would also match nodes that were set up by hand.
  if (initialJoinToken === null || settings.join !== null || peers.length > 1) return;
  if (existsSync(join(dataDir, DATA_FILES.newCluster))) return;
  throw new RaftError(
    'CONF_INVALID',
    `${dataDir} has no data, and this node does not create a second cluster. If its disk is not mounted, mount it. ` +
      `If the data is lost, run "flotilla members remove ${nodeId}" and "flotilla join-token" on another member, and ` +
      'the printed command here. If no member is left, use "flotilla restore" or "flotilla init --new-cluster"',
  );
}

export function removeNewClusterMark(dataDir: string): void {
  rmSync(join(dataDir, DATA_FILES.newCluster), { force: true });
}

/** Throws if an earlier run found that this store is a second cluster. */
export function assertNotSecondCluster(dataDir: string): void {
  const file = join(dataDir, DATA_FILES.secondCluster);
  if (existsSync(file)) throw new RaftError('CONF_INVALID', readFileSync(file, 'utf8').trim() || `${file} exists`);
}

/** Stores the finding, because otherwise each automatic restart would serve again until the next contact. */
function markSecondCluster({ dataDir, nodeId }: ControlSettings, evidence: string): RaftError {
  const file = join(dataDir, DATA_FILES.secondCluster);
  const message =
    `this node would be a second cluster: ${evidence}. To join that cluster, move ${dataDir} away, run ` +
    `"flotilla members remove ${nodeId}" there if it lists this node, and use "flotilla join" or FLOTILLA_JOIN. ` +
    `To keep this one instead, stop all nodes of the other for good, and delete ${file}`;
  try {
    writeFileSync(file, `${message}\n`, { mode: 0o600, flush: true });
  } catch (error) {
    return new RaftError('CONF_INVALID', `${message} (${errorText(error)})`);
  }
  return new RaftError('CONF_INVALID', message);
}

interface Node {
  readonly settings: ControlSettings;
  readonly transport: TcpTransport;
  readonly recovered: Recovered;
}

/**
 * Calls `stop` if this node is alone, and an authenticated peer shows that its disk was emptied or reset to a time
 * before others joined. The node cannot know that by itself, but the surviving members keep dialing its address.
 */
export function watchForSurvivors({ settings, transport, recovered }: Node, stop: (error: RaftError) => void): void {
  const { identity, entries, initialConf, firstIndex } = recovered;
  const { replica } = transport;
  const changedConf = lastConf(recovered);
  let isAlone = replicasOf(changedConf ?? initialConf).join() === replica;
  // A member that was removed may still dial, but it cannot know a configuration beyond the end of this log.
  const knownIndex = changedConf === undefined ? 0 : firstIndex + entries.length - 1;
  // `restore` and `recover` choose a random id. They replace a cluster on purpose, so its members must not stop them.
  const startedEmpty = identity?.clusterId === clusterIdOf(settings.clusterName, [replica]);
  let isStopped = false;
  transport.screenPeers(({ from, to, clusterId, confIndex }) => {
    isAlone &&= transport.members.length === 1;
    if (isStopped || !isAlone || to === '') return !isStopped;
    const isSameCluster = clusterId === identity?.clusterId;
    if (isSameCluster ? confIndex <= knownIndex : !startedEmpty) return true;
    isStopped = true;
    const evidence = isSameCluster
      ? `its data is from before ${replicaName(from)} joined`
      : `${replicaName(from)} knows it as a member of cluster ${clusterId}, with another data directory`;
    stop(markSecondCluster(settings, evidence));
    return false;
  });
}

/** Returns the newest configuration in the log or the snapshot, if there is one. */
function lastConf({ entries, snapshot }: Recovered): ConfState | undefined {
  // A packed log finds its membership changes without decoding all entries.
  const next = (from: number): number =>
    'firstConf' in entries
      ? entries.firstConf(from, entries.length)
      : entries.findIndex(({ kind }, at) => at >= from && kind === EntryKind.conf);
  let conf = snapshot?.conf;
  for (let at = next(0); at >= 0; at = next(at + 1)) {
    const entry = entries.at(at);
    if (entry !== undefined) conf = decodeConfEntry(entry.data)?.conf ?? conf;
  }
  return conf;
}

/**
 * Throws if a peer of a node that was just restored belongs to a cluster: the old one still runs, or the backup was
 * restored on several machines. `previous` has the Raft addresses of the members in the backup.
 */
export async function assertOnlyRestoredNode(node: Node, previous: readonly string[]): Promise<void> {
  const { settings, transport, recovered } = node;
  const { replica } = transport;
  const clusterId = recovered.identity?.clusterId ?? '';
  const own = { replica, clusterId, initialConf: recovered.initialConf, members: [replica], view: new Map() };
  // Of two nodes that start at the same time, at least one then sees the other.
  transport.answerFormation(() => own);
  // A backup may also be used to copy a running cluster to other machines.
  const isInPlace = previous.includes(formatHostPort(settings.raftAdvertise ?? settings.raftListen));
  const members = isInPlace ? previous.flatMap((address) => parseHostPort(address) ?? []) : [];
  const query = ({ host, port }: HostPort) => transport.askFormation(host, port, own).catch(() => own);
  const states = await Promise.all([...settings.peers, ...members].map(query));
  const other = states.find((state) => state.clusterId !== '' && state.clusterId !== clusterId);
  if (other === undefined) return;
  const evidence = `it was restored from a backup, but ${replicaName(other.replica)} runs cluster ${other.clusterId}`;
  throw markSecondCluster(settings, evidence);
}
