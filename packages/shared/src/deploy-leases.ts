/** The form of the leases with which `flotilla deploy` locks a pool and marks an unfinished backend. */

/** The name of such a lease is this and a hash of `subject`, which is a pool or `pool/backend`. */
export const deployLeasePrefix = (subject: string): string => `deploy-${subject.replace('/', '-').slice(0, 47)}-`;

/** The holder of a marker starts with this text. */
export const deployMarker = (enabledSinceMs: number): string => `unfinished deployment (${enabledSinceMs})`;
