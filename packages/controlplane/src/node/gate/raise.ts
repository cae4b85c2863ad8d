/**
 * Raises a cluster from below the floor once a majority runs this version. The state machine of every release raises the
 * level only if all members have announced it, so the leader announces it for the others. If one of them returns with
 * an old version, its log is too short to win an election, and it stops when it reads the raise.
 */
import type { RaftStatus } from '@flotilla/raft';
import { FEATURE_LEVEL, FLOOR, HOLDABLE_VERSIONS } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { majorityOf } from '@flotilla/shared/spare';
import { type ClusterHost, type Draft, replicasOf } from '../../host/cluster-host.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { heldAt } from '../../state/held-version.ts';
import type { MemberRow } from '../../state/members.ts';
import type { GateOptions } from './gated-member.ts';

/** How long the leader waits for the remaining members, which usually start at about the same time. */
const WAIT_FOR_ALL_MS = 2_000;

type Facts = Pick<MemberRow, 'id' | 'replica' | 'raft' | 'api' | 'version' | 'featureLevel'>;

/** Builds an announcement that an old level accepts. It repeats the stored zone and public addresses, to keep them. */
function announcement(state: ReadonlyState, { id, replica, raft, api, version, featureLevel }: Facts): Draft {
  const { zone, publicAddresses } = state.members.get(id) ?? {};
  const kept = { ...(zone === undefined ? {} : { zone }), ...(publicAddresses && { publicAddresses }) };
  return { type: 'member.announce', id, replica, raft, api, version, featureLevel, ...kept };
}

export async function announceOwnLevel(host: ClusterHost, { settings, raftAddress, api }: GateOptions) {
  const { version, featureLevel = FEATURE_LEVEL, holdUpgrade } = settings;
  const release = heldAt({ version, featureLevel }, HOLDABLE_VERSIONS.get(holdUpgrade ?? '') ?? Infinity);
  const own: Facts = { id: host.nodeId, replica: host.raft.replica, raft: raftAddress, api, ...release };
  const row = host.state.members.get(host.nodeId);
  if (Object.entries(own).every(([field, value]) => row?.[field as keyof Facts] === value)) return;
  await host.proposeOwn(announcement(host.state, own));
}

interface RaisePlan {
  readonly level: number;
  /** True if every member has announced a sufficient level itself. */
  readonly isUnanimous: boolean;
  readonly commands: readonly Draft[];
}

/** Returns null unless a majority is running and supports the floor. With an external log, only running nodes count. */
export function planRaise(
  state: ReadonlyState,
  { self, linked, conf, store }: Pick<RaftStatus, 'self' | 'linked' | 'conf' | 'store'>,
): RaisePlan | null {
  const rows = Array.from(state.members.entries(), ([, row]) => row);
  const upgraded = rows.filter(({ featureLevel }) => featureLevel >= FLOOR.level);
  const isUpgraded = (replica: string): boolean => upgraded.some((row) => row.replica === replica);
  const running = [...new Set([self, ...linked])];
  const hasMajority = (voters: readonly string[]): boolean =>
    voters.filter((voter) => running.includes(voter) && isUpgraded(voter)).length >= majorityOf(voters.length);
  const groups = store === undefined ? [conf.voters, conf.votersOutgoing] : [running];
  if (!isUpgraded(self) || !groups.every((voters) => voters.length === 0 || hasMajority(voters))) return null;
  const level = Math.min(...upgraded.map(({ featureLevel }) => featureLevel));
  const behind = rows.filter((row) => !upgraded.includes(row));
  const commands: Draft[] = behind.map((row) => announcement(state, { ...row, featureLevel: level }));
  // The state machine marks an announced member as alive, which is wrong for those that the leader has announced.
  if (behind.length > 0)
    commands.push({ type: 'member.liveness', items: behind.map(({ id }) => ({ id, alive: false })) });
  commands.push({ type: 'features.raise', level });
  return { level, isUnanimous: behind.length === 0 && replicasOf(conf).every(isUpgraded), commands };
}

export function raiseTask(host: ClusterHost, log: Logger): () => Promise<void> {
  let majoritySinceMs: number | null = null;
  return async () => {
    const plan = planRaise(host.state, host.status());
    majoritySinceMs = plan === null ? null : (majoritySinceMs ?? performance.now());
    if (plan === null || majoritySinceMs === null) return;
    if (!plan.isUnanimous && performance.now() - majoritySinceMs < WAIT_FOR_ALL_MS) return;
    // The commands are proposed together, so that a running old member cannot announce its own level in between.
    await Promise.all(plan.commands.map((command) => host.proposeAsLeader(command)));
    const supporters = plan.isUnanimous ? 'all members support it' : 'a majority supports it';
    log.info({ featureLevel: plan.level }, `feature level raised: ${supporters}`);
  };
}
