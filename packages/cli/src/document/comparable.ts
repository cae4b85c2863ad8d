/** Removes the differences between a cluster file, its base and the cluster that are no edits. */
import { type Config, isSame, type ListenerConfig } from '@flotilla/shared';
import { isBareListener, partsByKey } from '@flotilla/shared/apps';
import { KEPT_SETTINGS } from '@flotilla/shared/schema';
import type { OwnedByApps } from './owned.ts';

export interface Sides {
  readonly base: Config;
  readonly live: Config;
  readonly file: Config;
}

/** The file stays as it is. Afterwards, the differences between `base` and `live` are the edits. */
export function comparable({ base, live, file }: Sides): Sides {
  const current = withOperationalState(live, file);
  return {
    base: withoutListenersOfApps(withOperationalState(withOperationalState(base, current), file), live),
    live: withoutListenersOfApps(current, base),
    file,
  };
}

/** Returns the names of the apps whose routes or pools the file has, but not as they are served now. */
export function outdatedCopies(apps: OwnedByApps, file: Config, live: Config): string[] {
  // A site's routes get other names when it becomes an app.
  const partsOf = ({ listeners, ...rest }: Config) =>
    partsByKey({
      ...rest,
      listeners: listeners.map((item) => ({ ...item, routes: item.routes.map((route) => ({ ...route, name: '' })) })),
    });
  const [own, served] = [partsOf(file), partsOf(withOperationalState(live, file))];
  const differs = (key: string): boolean => own.has(key) && !isSame(own.get(key), served.get(key));
  return apps.flatMap(({ name, keys }) => (keys.some(differs) ? name : []));
}

/**
 * Copies backend states, secrets and uploaded certificates from `source`, because the node decides which of these a file
 * changes. The `KEPT_SETTINGS` that `source` omits are unset too, because a file that omits them leaves them as they are.
 */
function withOperationalState(config: Config, source: Config): Config {
  const uploads = new Map(source.certificates.filter(({ acme }) => !acme).map((item) => [item.name, item]));
  const secrets = new Map(source.secrets.map((item) => [item.name, item]));
  const states = new Map(
    source.pools.flatMap(({ name, backends }) => backends.map(({ id, state }) => [`${name}/${id}`, state])),
  );
  const omitted = KEPT_SETTINGS.filter((name) => typeof source.settings[name] !== 'boolean');
  return {
    ...config,
    certificates: config.certificates.map((item) => (item.acme ? item : (uploads.get(item.name) ?? item))),
    secrets: config.secrets.map((item) => secrets.get(item.name) ?? item),
    pools: config.pools.map((pool) => ({
      ...pool,
      backends: pool.backends.map((item) => ({ ...item, state: states.get(`${pool.name}/${item.id}`) ?? item.state })),
    })),
    settings: { ...config.settings, ...Object.fromEntries(omitted.map((name) => [name, source.settings[name]])) },
  };
}

/** Leaves out the shared listeners that `other` lacks only because apps have opened or closed them. */
function withoutListenersOfApps(config: Config, other: Config): Config {
  const names = new Set(other.listeners.map(({ name }) => name));
  // An app that names a certificate of the cluster adds it to the listener.
  const isOfApps = ({ tls, ...listener }: ListenerConfig): boolean =>
    !names.has(listener.name) && isBareListener({ ...listener, tls: tls && { ...tls, certificates: [] } });
  return { ...config, listeners: config.listeners.filter((listener) => !isOfApps(listener)) };
}
