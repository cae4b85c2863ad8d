/** Changes which hosts of a listener get which certificates: its `tls.assigned` and `tls.reserved`. */
import type { Config, StoredListener } from '@flotilla/shared';
import { AssignedCertificatesSchema, closed, id } from '@flotilla/shared/schema';
import Type from 'typebox';
import { callHooks } from '../../../state/feature.ts';
import type { ReadonlyState } from '../../../state/state.ts';

type Tls = NonNullable<StoredListener['tls']>;

/** It names only what changes, so that the changes of different apps do not conflict. */
export interface Assignment {
  readonly listener: string;
  /** An empty list removes the entry of the host. */
  readonly hosts: Readonly<Record<string, readonly string[]>>;
  readonly reserved: readonly string[];
  /** The certificates that are no longer reserved. */
  readonly released: readonly string[];
  /** The certificates that leave the listener, unless they are still assigned to a host. */
  readonly dropped: readonly string[];
}

const names = Type.Array(id('The name of a certificate.'));

export const AssignmentSchema = closed({
  listener: id('Listener.'),
  hosts: AssignedCertificatesSchema,
  reserved: names,
  released: names,
  dropped: names,
});

/** No document offers the certificate of an app, even if it lists it on a listener. `revision` is that of a rollback. */
export function keepReservations<T extends Pick<Config, 'listeners' | 'certificates'>>(
  state: ReadonlyState,
  document: T,
  revision?: number,
): T {
  const [listeners = document.listeners] = callHooks(state, 'withReservations', state, document, revision);
  return { ...document, listeners };
}

export function withoutAssignments<T extends Pick<Tls, 'assigned' | 'reserved'>>(tls: T): T {
  const { assigned: _assigned, reserved: _reserved, ...settings } = tls;
  return settings as T;
}

/** `stored` has the entries before the change. Those of certificates that `tls` does not list are removed. */
export function withAssignment(tls: Tls, stored: Tls | null, change: Assignment | undefined): Tls {
  if (change === undefined && stored?.assigned === undefined && stored?.reserved === undefined) return tls;
  const entries = Object.entries({ ...stored?.assigned, ...change?.hosts });
  const dropped = new Set(change?.dropped.filter((name) => !entries.some(([, own]) => own.includes(name))));
  const certificates = tls.certificates.filter((name) => !dropped.has(name));
  const listed = new Set(certificates);
  const isListed = (name: string): boolean => listed.has(name);
  const assigned = entries
    .map(([host, own]) => [host, own.every(isListed) ? own : own.filter(isListed)] as const)
    .filter(([, own]) => own.length > 0);
  const added = Object.fromEntries((change?.reserved ?? []).map((name) => [name, 'apps'] as const));
  const reserved = Object.entries({ ...stored?.reserved, ...added }).filter(
    ([name]) => listed.has(name) && change?.released.includes(name) !== true,
  );
  const byName = Object.entries(tls.certificateByName ?? {}).filter(([, name]) => !dropped.has(name));
  return {
    ...withoutAssignments(tls),
    certificates,
    ...(tls.certificateByName && { certificateByName: Object.fromEntries(byName) }),
    ...(assigned.length > 0 && { assigned: Object.fromEntries(assigned) }),
    ...(reserved.length > 0 && { reserved: Object.fromEntries(reserved) }),
  };
}
