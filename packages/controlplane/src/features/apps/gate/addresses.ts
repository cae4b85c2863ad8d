/** Finds the apps whose files would no longer tell which listener of a port they are on. */
import type { ErrorDetail } from '@flotilla/shared';
import { siteOf } from '@flotilla/shared/apps';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { type ConfigPlan, rowsOf, stateAfter } from '../../configuration/state/index.ts';
import type { Target } from '../planning/target.ts';
import { appOf } from '../resources/versions.ts';
import { currentVersion, keyOf, liveApp } from '../state/rows.ts';

interface Place {
  readonly app: string;
  readonly port: number;
  readonly address: string;
}

/**
 * An app without `address` gets a listener for specific addresses only if the port has no other shared one. Returns the apps
 * that are on such a listener although it has, by app and port.
 */
function ambiguousPlaces(state: ReadonlyState, targets: readonly Target[] = []): Map<string, Place> {
  const shared = Array.from(rowsOf(state, 'listeners').entries(), ([, row]) => row).filter(
    ({ name, protocol }) => protocol !== 'udp' && !state.appClaims.has(keyOf('listener', name)),
  );
  const files = new Map(targets.map(({ app }) => [app.app, app]));
  const places = new Map<string, Place>();
  for (const { name, port, addresses: [address] = [], routes } of shared) {
    if (address === undefined || !shared.some((other) => other.port === port && other.name !== name)) continue;
    for (const app of new Set(routes.flatMap((route) => state.appClaims.get(keyOf('host', siteOf(route))) ?? []))) {
      const row = liveApp(state, app);
      const file = files.get(app) ?? (row && appOf(currentVersion(row)));
      if (file !== undefined && !file.address) places.set(`${app} ${port}`, { app, port, address });
    }
  }
  return places;
}

/** Returns the line that each such app needs. `targets` are the apps that the same write applies. */
export function missingAddresses(state: ReadonlyState, plan: ConfigPlan, targets: readonly Target[]): ErrorDetail[] {
  if (Object.keys(plan.listeners).length === 0) return [];
  const places = ambiguousPlaces(stateAfter(state, plan), targets);
  // A takeover or an upgrade may have left an app in such a place, which must not block other changes.
  for (const key of places.size === 0 ? [] : ambiguousPlaces(state).keys()) places.delete(key);
  return Array.from(places.values(), ({ app, port, address }) => ({
    path: `app ${app}`,
    message: `port ${port} would have several listeners; to stay on its listener, add the line address: ${JSON.stringify(address)}`,
  }));
}
