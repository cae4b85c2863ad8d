/** Refuses to run in a cluster below the floor if a member runs an earlier release, or an old upgrade is held. */
import { RaftError } from '@flotilla/raft';
import { FEATURE_LEVELS, FLOOR, upgradeHoldLease } from '@flotilla/shared';
import type { ControlSettings } from '../../ports.ts';
import type { NodeTls } from '../../rpc/node-tls.ts';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { FIRST_LEVEL } from '../../state/feature-level.ts';
import { isHolding } from '../../state/held-version.ts';
import { type Peer, type PeerRelease, queryClusterLevel, queryRelease } from './peer-release.ts';

const OLD_RELEASES = FEATURE_LEVELS.filter(({ level }) => level < FLOOR.level);

type Settings = Pick<ControlSettings, 'nodeId' | 'holdUpgrade' | 'authority'>;

/** The process exits with 78 for this code. */
const refusal = (message: string): RaftError => new RaftError('CONF_INVALID', message);

/** Throws if the node must not run with this state, whose level is below the floor. */
export async function refuseOldCluster(state: ReadonlyState, settings: Settings, tls: NodeTls | null): Promise<void> {
  const others = Array.from(state.members.entries(), ([, row]) => row).filter(({ id }) => id !== settings.nodeId);
  // A new cluster is below the floor too, but has never left the first level.
  const hasOldLevel = clusterLevel(state) > FIRST_LEVEL && clusterLevel(state) < FLOOR.level;
  const mayBeOld = hasOldLevel || others.some(({ featureLevel }) => featureLevel < FLOOR.level);
  const releases = await queryReleases(mayBeOld ? others : [], tls);
  // The cluster has reached the floor while this node was down, so the node only needs to catch up.
  if (releases.some((peer) => 'clusterLevel' in peer && peer.clusterLevel >= FLOOR.level)) return;
  refuseOldReleases(releases);
  refuseOldHold(state, settings);
  if (hasOldLevel) await refuseUnfinishedUpgrade(releases, settings, tls);
}

/** Like `refuseOldCluster`, for a node that started with an empty disk. It had to enter the cluster to read the state. */
export async function refuseEnteredCluster(
  state: ReadonlyState,
  settings: Settings,
  tls: NodeTls | null,
): Promise<void> {
  try {
    await refuseOldCluster(state, settings, tls);
  } catch (error) {
    if (!(error instanceof RaftError)) throw error;
    throw refusal(
      `${error.message}. The cluster already counts this node, even if it does not list it, ` +
        'and cannot finish an upgrade without it. ' +
        `So first run this against another node: flotilla members remove ${settings.nodeId}`,
    );
  }
}

/** Throws if the node that a new node wants to join runs an old release. */
export async function refuseOldJoinAddress(api: string, tls: NodeTls | null): Promise<void> {
  refuseOldReleases(await queryReleases([{ id: null, api }], tls));
}

async function queryReleases(peers: readonly Peer[], tls: NodeTls | null): Promise<PeerRelease[]> {
  const releases = await Promise.all(peers.map(({ id, api }) => queryRelease({ id, api }, tls)));
  return releases.filter((release) => release !== null);
}

function refuseOldReleases(releases: readonly PeerRelease[]): void {
  const old = releases.flatMap((peer) =>
    'version' in peer && OLD_RELEASES.some(({ version }) => isSameRelease(version, peer.version))
      ? `${peer.id ?? peer.api} runs ${peer.version}`
      : [],
  );
  if (old.length === 0) return;
  throw refusal(
    `${old.join(', ')}, but this version can run only beside ${FLOOR.version} or later. ` +
      'The previous version can start again on this data directory. ' +
      `Either upgrade all nodes to ${FLOOR.version} first, ` +
      'or create a backup, stop all nodes, and then start them with this version',
  );
}

/**
 * Throws if members that run the previous release report a level below the floor. The level on this node's disk is no
 * proof, because the cluster may have risen while the node was down.
 */
async function refuseUnfinishedUpgrade(
  releases: readonly PeerRelease[],
  { authority }: Settings,
  tls: NodeTls | null,
): Promise<void> {
  const peers = releases.filter((peer) => 'version' in peer && isSameRelease(FLOOR.version, peer.version));
  const reported = await Promise.all(peers.map((peer) => queryClusterLevel(peer, tls, authority?.adminToken ?? null)));
  const levels = reported.filter((level) => level !== null);
  if (levels.length === 0 || levels.some((level) => level >= FLOOR.level)) return;
  throw refusal(
    `the upgrade to ${FLOOR.version} is not finished: the cluster has feature level ${Math.max(...levels)}, ` +
      `but a rolling upgrade to this version needs ${FLOOR.level}. ` +
      'Start the previous version again, remove members that no longer exist, and run its command: flotilla upgrade finish',
  );
}

/** A patch release has the level of the release that it repairs. */
const isSameRelease = (a: string, b: string): boolean => String(a.split('.', 2)) === String(b.split('.', 2));

/** Throws if the upgrade is held at a release below the floor. Raising the level would make a downgrade impossible. */
function refuseOldHold(state: ReadonlyState, { holdUpgrade }: Settings): void {
  const level = clusterLevel(state);
  const limit = `this version can hold an upgrade only at ${FLOOR.version}`;
  if (OLD_RELEASES.some((release) => release.version === holdUpgrade && release.level >= level))
    throw refusal(`the setting holdUpgrade is ${holdUpgrade}, but ${limit}. Remove the setting, or change it`);
  const rows = Array.from(state.members.entries(), ([, row]) => row);
  // A backup keeps the lease of a hold, but no members. The lease counts only while an old member could be downgraded.
  const hasLease = state.leases.has(upgradeHoldLease(level).name) && rows.some((row) => row.featureLevel < FLOOR.level);
  if (!hasLease && !rows.some((row) => isHolding(row) && row.featureLevel < FLOOR.level)) return;
  throw refusal(
    `the upgrade is held at feature level ${level}, but ${limit}. ` +
      'Start the previous version again, and end the hold with its command: flotilla upgrade finish',
  );
}
