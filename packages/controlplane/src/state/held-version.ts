/**
 * A member that holds an upgrade announces a lower feature level than it supports. The previous release accepts no
 * further field in an announcement, so the supported level is build metadata of the version, as in `0.10.0+held.12`.
 */
import type { MemberRow } from './members.ts';
import type { ReadonlyState } from './state.ts';

export type Release = Pick<MemberRow, 'version' | 'featureLevel'>;

/** Returns what a member announces if the cluster must not rise above `level`. */
export function heldAt(release: Release, level: number): Release {
  const { version, featureLevel } = release;
  if (level >= featureLevel) return release;
  return { version: `${version}${version.includes('+') ? '.' : '+'}held.${featureLevel}`, featureLevel: level };
}

/** The level of a member's code, which decides what routes and messages it understands. */
export function supportedLevel({ version, featureLevel }: Release): number {
  return Number(/[+.]held\.(\d+)$/.exec(version)?.[1] ?? featureLevel);
}

export const isHolding = (row: Release): boolean => supportedLevel(row) > row.featureLevel;

/** Returns the hint for a request that needs a higher feature level, or null if no upgrade is held. */
export function heldHint({ members }: Pick<ReadonlyState, 'members'>): string | null {
  const isHeld = [...members.entries()].some(([, row]) => isHolding(row));
  return isHeld ? 'The upgrade is held. To use new features, run: flotilla upgrade finish' : null;
}
