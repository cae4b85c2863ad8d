/**
 * The deliberate breaks of the previous release's interface, as compatibility.test.ts prints them. Each needs an upgrade
 * step in the changelog.
 */
export const INTENDED_CHANGES: readonly string[] = [
  'settings: --drain-ms: default 4000 → 20000',
  'settings: FLOTILLA_DRAIN_MS: default 4000 → 20000',
  'settings: drainMs: default 4000 → 20000',
];
