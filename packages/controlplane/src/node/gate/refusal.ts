/** Refuses to run in a cluster below the floor if a member runs an old release, or the upgrade is held at one. */
import { RaftError } from '@flotilla/raft';
import { FEATURE_LEVELS, FLOOR, upgradeHoldLease } from '@flotilla/shared';
import type { ControlSettings } from '../../ports.ts';
import type { NodeTls } from '../../rpc/node-tls.ts';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { isHolding } from '../../state/held-version.ts';
import { type Peer, type PeerRelease, queryRelease } from './peer-release.ts';

const OLD_RELEASES = FEATURE_LEVELS.filter(({ level }) => level < FLOOR.level);

type Settings = Pick<ControlSettings, 'nodeId' | 'holdUpgrade'>;

/** The process exits with 78 for this code. */
const refusal = (message: string): RaftError => new RaftError('CONF_INVALID', message);

/** Throws if the node must not run with this state, whose level is below the floor. */
export async function refuseOldCluster(state: ReadonlyState, settings: Settings, tls: NodeTls | null): Promise<void> {
  const others = Array.from(state.members.entries(), ([, row]) => row).filter(({ id }) => id !== settings.nodeId);
  const mayBeOld = others.some(({ featureLevel }) => featureLevel < FLOOR.level);
  const releases = await queryReleases(mayBeOld ? others : [], tls);
  // This node has missed the raise, and only needs to catch up.
  if (releases.some((peer) => 'clusterLevel' in peer && peer.clusterLevel >= FLOOR.level)) return;
  refuseOldReleases(releases);
  refuseOldHold(state, settings);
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

/** A patch release has the level of the release that it repairs. */
const isSameRelease = (a: string, b: string): boolean => String(a.split('.', 2)) === String(b.split('.', 2));

/** Throws if a hold promises a way back to an old release, which the raise would take away. */
function refuseOldHold(state: ReadonlyState, { holdUpgrade }: Settings): void {
  const level = clusterLevel(state);
  const limit = `this version can hold an upgrade only at ${FLOOR.version}`;
  if (OLD_RELEASES.some((release) => release.version === holdUpgrade && release.level >= level))
    throw refusal(`the setting holdUpgrade is ${holdUpgrade}, but ${limit}. Remove the setting, or change it`);
  const rows = Array.from(state.members.entries(), ([, row]) => row);
  // A restored backup has no members that could return.
  const hasLease = state.leases.has(upgradeHoldLease(level).name) && rows.some((row) => row.featureLevel < FLOOR.level);
  if (!hasLease && !rows.some((row) => isHolding(row) && row.featureLevel < FLOOR.level)) return;
  throw refusal(
    `the upgrade is held at feature level ${level}, but ${limit}. ` +
      'Start the previous version again, and end the hold with its command: flotilla upgrade finish',
  );
}
