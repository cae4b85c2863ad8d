/** What the nodes and the CLI must agree on to hold an upgrade. Later versions read these leases, so the names are fixed. */
import { FEATURE_LEVELS, FLOOR } from './feature-levels.ts';

/** The versions to which a held upgrade can return, with their feature levels. */
export const HOLDABLE_VERSIONS: ReadonlyMap<string, number> = new Map(
  FEATURE_LEVELS.filter(({ level }) => level >= FLOOR.level).map(({ version, level }) => [version, level]),
);

/** Removes the build metadata from a version as members report it, such as `0.6.0+48d41af`. */
export const releaseOf = (version: string): string => version.replace(/\+[\w.-]+$/, '');

/** The lease that requests a hold at a feature level. Running nodes renew it. */
export function upgradeHoldLease(level: number) {
  return { name: `upgrade-hold-${level}`, holder: 'flotilla upgrade hold', ttlMs: 3_600_000 };
}
