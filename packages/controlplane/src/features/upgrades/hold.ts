/**
 * Decides whether an upgrade is held. Members enforce a hold by announcing the previous feature level, so that the
 * leader and the state machine of every version refuse to raise it. See docs/versions.md.
 */
import { type ApiResponse, HOLDABLE_VERSIONS, upgradeHoldLease } from '@flotilla/shared';
import { FEATURE_LEVEL } from '../../limits.ts';
import type { ControlSettings } from '../../ports.ts';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { heldAt, isHolding, type Release, supportedLevel } from '../../state/held-version.ts';

type Settings = Pick<ControlSettings, 'version' | 'featureLevel' | 'holdUpgrade'>;

/** If the level has not risen within this time, for example because a member has died, the hold resumes. */
export const FINISH_TTL_MS = 30_000;

export const finishLease = (level: number) => ({
  name: `upgrade-finish-${level}`,
  holder: 'flotilla upgrade finish',
  ttlMs: FINISH_TTL_MS,
});

export const ownLevel = (settings: Settings): number => settings.featureLevel ?? FEATURE_LEVEL;
export const rowsOf = (state: ReadonlyState) => Array.from(state.members.entries(), ([, row]) => row);
const versionOf = (level: number): string | null => [...HOLDABLE_VERSIONS].find(([, at]) => at === level)?.[0] ?? null;

/** Returns the level above which the cluster must not rise, or Infinity. */
function heldLevel(state: ReadonlyState, settings: Settings): number {
  const level = clusterLevel(state);
  const rows = rowsOf(state);
  if (state.leases.has(finishLease(level).name) && rows.every((row) => supportedLevel(row) > level)) return Infinity;
  if (state.leases.has(upgradeHoldLease(level).name)) return level;
  return Math.min(configuredLevel(level, settings), ...rows.filter(isHolding).map((row) => row.featureLevel));
}

function configuredLevel(level: number, settings: Settings): number {
  const named = HOLDABLE_VERSIONS.get(settings.holdUpgrade ?? '') ?? 0;
  if (named < level) return Infinity;
  // An operator who names the new version by mistake also wants to keep the current level.
  const held = versionOf(level) === null ? named : level;
  return held < ownLevel(settings) ? held : Infinity;
}

/** The version and the feature level that this node announces. `state` must have caught up with the log. */
export function announcedRelease(state: ReadonlyState, settings: Settings): Release {
  return heldAt({ version: settings.version, featureLevel: ownLevel(settings) }, heldLevel(state, settings));
}

export function upgradeView(state: ReadonlyState, settings: Settings): ApiResponse<'GET /v1/upgrade'> {
  const featureLevel = clusterLevel(state);
  const rows = rowsOf(state);
  const levels = [ownLevel(settings), ...rows.map(supportedLevel)];
  const newest = Math.max(...levels);
  const obstacles = rows.flatMap((row) => {
    if (row.featureLevel === newest) return [];
    if (!row.alive) return `${row.id} does not respond`;
    return supportedLevel(row) < newest ? `${row.id} runs ${row.version}` : [];
  });
  const heldFor = versionOf(heldLevel(state, settings));
  return { featureLevel, supportedLevel: Math.min(...levels), heldFor, obstacles: obstacles.toSorted() };
}

/** Returns why the setting `holdUpgrade` has no effect, or null. */
export function settingWarning(state: ReadonlyState, { holdUpgrade }: Settings): string | null {
  const level = clusterLevel(state);
  if (!holdUpgrade || (HOLDABLE_VERSIONS.get(holdUpgrade) ?? 0) >= level) return null;
  return `the upgrade is not held: the cluster has feature level ${level}, so nodes cannot return to ${holdUpgrade}. Remove the setting holdUpgrade`;
}

export function holdWarning(state: ReadonlyState, settings: Settings): string | null {
  const level = heldLevel(state, settings);
  if (level === Infinity) return null;
  const subject = level < ownLevel(settings) ? 'the upgrade' : 'the next upgrade';
  return `${subject} is held at feature level ${level}, so nodes can return to ${versionOf(level)}. To end the hold: flotilla upgrade finish`;
}
