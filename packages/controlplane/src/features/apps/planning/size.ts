/** Holds a change of apps to the size limit of the configuration: by an estimate before it is expanded, and then exactly. */
import { type App } from '@flotilla/shared/apps';
import { type Cause, refuseEstimate, refuseSize, sizeOfState } from '../../../host/size-limit.ts';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { within } from '../input/file-paths.ts';
import { appOf } from '../resources/versions.ts';
import type { AppRecord } from '../state/commands.ts';
import { currentVersion, liveApp, sizeOfVersions } from '../state/rows.ts';
import { explainSize, measureApp } from '../expansion/size.ts';

interface Given {
  readonly app: App;
  readonly prefix: string;
}

interface Change {
  readonly targets: readonly Given[];
  readonly records: readonly AppRecord[];
  /** Set for a rollback. */
  readonly restores?: number;
  readonly ignoresSize?: boolean;
}

function causeOf(apps: readonly Given[]): Cause {
  return () => {
    const sizes = apps.map((given) => ({ ...given, size: measureApp(given.app) }));
    const [largest] = sizes.toSorted((a, b) => b.size.bytes - a.size.bytes);
    if (largest === undefined) return { path: '', message: 'enlarges the configuration' };
    const { path, message } = within(largest.prefix)(explainSize(largest.app, largest.size));
    return { path, message: apps.length > 1 ? `${message}, the largest of ${apps.length} apps` : message };
  };
}

/**
 * Returns a function to call with each app of a request, which throws as soon as the request alone exceeds the limit.
 * `restBytes` is the size of the rest of the configuration, if the request has that too.
 */
export function appCounter(state: ReadonlyState, restBytes: number): (given: Given) => void {
  const counted: Given[] = [];
  let bytes = restBytes;
  return (given) => {
    counted.push(given);
    bytes += measureApp(given.app).bytes;
    refuseEstimate(state, bytes, causeOf(counted));
  };
}

/** Adds the growth of these apps to the current size. It costs a small part of what planning them does. */
export function refuseEstimatedGrowth(state: ReadonlyState, apps: readonly Given[]): void {
  let bytes = sizeOfState(state);
  for (const { app } of apps) {
    const row = liveApp(state, app.app) ?? liveApp(state, app.renamedFrom ?? '');
    bytes += measureApp(app).bytes - (row ? measureApp(appOf(currentVersion(row))).bytes : 0);
  }
  refuseEstimate(state, bytes, causeOf(apps));
}

/** `after` has the resources of the change, but not yet its versions. */
export function refuseGrowth(state: ReadonlyState, after: ReadonlyState, change: Change): void {
  const { targets, records, restores, ignoresSize = false } = change;
  if (restores !== undefined || ignoresSize) return;
  let bytes = 0;
  for (const { name, version } of records) {
    const { versions = [] } = state.apps.get(name) ?? {};
    if (version !== undefined) bytes += sizeOfVersions([version, ...versions]) - sizeOfVersions(versions);
  }
  refuseSize(state, after, causeOf(targets), bytes);
}
