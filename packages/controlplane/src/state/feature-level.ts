/**
 * The cluster's feature level. During a rolling upgrade two versions apply the same log, and a command that only the
 * newer one knows would make them diverge. Every command therefore has a level, and all nodes reject it until a log
 * entry raises the cluster to that level. This happens once all members have announced support. The level is never
 * lowered, and nodes below it cannot join. Compare LogCabin's state machine versions and etcd's cluster version.
 */
import { LEVEL_OF } from '@flotilla/shared';
import type { KeptSetting } from '@flotilla/shared/schema';
import type { FeatureRow } from './rows.ts';
import type { ReadonlyState, State } from './state.ts';

/** The level of a new cluster. Every version supports it. */
export const FIRST_LEVEL = 1;
/** The key of the only row in the table `features`. */
export const FEATURE_ROW = 'cluster';
export const VOTERS_DEFAULT_COUNT = 5;

/** The level of each setting, and the field of the row that marks a cluster which was upgraded to that level. */
export const INTRODUCED = {
  limitTakeover: { level: LEVEL_OF.limitTakeover, mark: 'strictLimits' },
  adaptive: { level: LEVEL_OF.adaptivePools, mark: 'plainPools' },
} as const satisfies Record<KeptSetting, { level: number; mark: keyof FeatureRow }>;

type LevelState = Pick<ReadonlyState, 'features' | 'members'>;

/** Returns the cluster's current feature level, which never decreases. */
export function clusterLevel(state: LevelState): number {
  return state.features.get(FEATURE_ROW)?.level ?? FIRST_LEVEL;
}

/** The number of voters unless one is configured. An upgrade alone takes no member's vote away. */
export function defaultVoterCount(state: LevelState): number {
  return state.features.get(FEATURE_ROW)?.allVote ? Infinity : VOTERS_DEFAULT_COUNT;
}

/** Call this when a number of voters is set, so that a later document without it does not make every member vote. */
export function endAllVote({ features }: State): void {
  const row = features.get(FEATURE_ROW);
  if (!row?.allVote) return;
  const { allVote: _ended, ...rest } = row;
  features.set(FEATURE_ROW, rest);
}

/** The value of a setting unless it is set: on in a new cluster, and off if the cluster is older than the setting. */
export function settingDefault(state: LevelState, name: KeptSetting): boolean {
  const { level, mark } = INTRODUCED[name];
  return clusterLevel(state) >= level && state.features.get(FEATURE_ROW)?.[mark] !== true;
}

export function isSettingOn(state: LevelState & Pick<ReadonlyState, 'settings'>, name: KeptSetting): boolean {
  return state.settings.get('settings')?.[name] ?? settingDefault(state, name);
}

/**
 * Returns the level to which the leader can raise the cluster, or null if there is no higher common level or a replica
 * has not announced itself.
 */
export function raisableLevel(state: LevelState, replicas: readonly string[]): number | null {
  const rows = [...state.members.entries()].map(([, row]) => row);
  const announced = new Set(rows.map((row) => row.replica));
  if (rows.length === 0 || !replicas.every((replica) => announced.has(replica))) return null;
  const level = Math.min(...rows.map((row) => row.featureLevel));
  return level > clusterLevel(state) ? level : null;
}
