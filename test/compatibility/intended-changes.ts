/**
 * The deliberate breaks of the previous release's interface, as compatibility.test.ts prints them. Each needs an upgrade
 * step in the changelog.
 */
export const INTENDED_CHANGES: readonly string[] = [];
