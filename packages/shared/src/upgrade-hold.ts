/** What the nodes and the CLI must agree on to hold an upgrade. Later versions read these leases, so the names are fixed. */

/** The versions to which a held upgrade can return, with their feature levels. */
export const HOLDABLE_VERSIONS: ReadonlyMap<string, number> = new Map([
  ['0.5.0', 7],
  ['0.6.0', 8],
]);

/** The lease that requests a hold at a feature level. Its TTL is the longest that version 0.5.0 grants. */
export function upgradeHoldLease(level: number) {
  return { name: `upgrade-hold-${level}`, holder: 'flotilla upgrade hold', ttlMs: 3_600_000 };
}
