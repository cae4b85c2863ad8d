/** The form of the leases with which `flotilla deploy` locks a pool and marks an unfinished backend. */

/** The name of such a lease is this and a hash of `subject`, which is a pool or `pool/backend`. */
export const deployLeasePrefix = (subject: string): string => `deploy-${subject.replace('/', '-').slice(0, 47)}-`;

/** The holder of a marker starts with this text. */
export const deployMarker = (enabledSinceMs: number): string => `unfinished deployment (${enabledSinceMs})`;

export interface MarkedBackend {
  /** As `pool/backend`. */
  readonly target: string;
  readonly enabledSinceMs: number;
}

export const isMarkerOf = (name: string, holder: string, { target, enabledSinceMs }: MarkedBackend): boolean =>
  holder.startsWith(deployMarker(enabledSinceMs)) && name.startsWith(deployLeasePrefix(target));
