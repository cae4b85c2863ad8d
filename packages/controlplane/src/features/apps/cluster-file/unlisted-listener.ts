/** Refuses a cluster file with which apps would stay on all addresses of a port only because they were there first. */
import { type Config, type StoredListener } from '@flotilla/shared';
import type { Listener } from '@flotilla/shared/apps';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { refuseConflicts } from '../planning/batch.ts';
import type { Origin } from '../resources/site.ts';
import { appOf } from '../resources/versions.ts';
import { currentVersion, keyOf, liveApp } from '../state/rows.ts';

interface Unlisted {
  /** The shared listener that the file lacks. */
  readonly row: StoredListener;
  readonly origins: readonly Origin[];
  /** The listener with default settings that would take its place. */
  readonly listener: Partial<Listener>;
}

/** If the file has only listeners for specific addresses on the port, a new cluster would open no other for these apps. */
export function refuseUnlisted(state: ReadonlyState, config: Config, { row, origins, listener }: Unlisted): void {
  const specific = config.listeners.filter(
    ({ port, protocol, addresses }) => port === row.port && protocol !== 'udp' && addresses.length > 0,
  );
  // A cluster from before an upgrade may be in this state already, and must accept its unchanged file.
  const isUnchanged =
    listener.name === row.name &&
    !row.addresses?.length &&
    specific.every(({ name }) => state.listeners.get(name)?.port === row.port);
  if (specific.length === 0 || isUnchanged) return;
  const apps = new Set(
    origins.flatMap(({ host }) => liveApp(state, state.appClaims.get(keyOf('host', host)) ?? '') ?? []),
  );
  refuseConflicts(
    [...apps]
      .filter((app) => !appOf(currentVersion(app)).address)
      .map(({ name }) => ({
        path: `app ${name}`,
        message: `needs all addresses of port ${row.port}; add ${JSON.stringify(listener)} to listeners`,
      })),
    `the file has only listeners for specific addresses on port ${row.port}`,
    'Add that listener to the cluster file, or give the apps an address.',
  );
}
