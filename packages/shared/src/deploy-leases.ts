/** The form of the leases with which `flotilla deploy` locks a pool, marks an unfinished backend and records releases. */

/** The name of such a lease is this and a hash of `subject`, which is a pool or `pool/backend`. */
export const deployLeasePrefix = (subject: string): string => `deploy-${subject.replace('/', '-').slice(0, 47)}-`;

/** The holder of a marker starts with this text. */
export const deployMarker = (enabledSinceMs: number): string => `unfinished deployment (${enabledSinceMs})`;

/** A marker has this detail if an operator had drained the backend, which then returns to that state. */
export const WAS_DRAINING = 'was draining';

/** The holder of a lease that records which release a backend has starts with this text. */
export const RELEASE_RECORD = 'release: ';

export interface MarkedBackend {
  /** As `pool/backend`. */
  readonly target: string;
  readonly enabledSinceMs: number;
}

export const isMarkerOf = (name: string, holder: string, { target, enabledSinceMs }: MarkedBackend): boolean =>
  holder.startsWith(deployMarker(enabledSinceMs)) && name.startsWith(deployLeasePrefix(target));
