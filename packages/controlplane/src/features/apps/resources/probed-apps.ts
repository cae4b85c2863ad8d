/** Finds the apps that have probes, and the secrets that those send. */
import type { App } from '@flotilla/shared/apps';
import { DigestCache, type ReadonlyState } from '../../../state-machine/index.ts';
import type { Reference } from '../../configuration/state/index.ts';
import { currentVersion, liveApps } from '../state/rows.ts';
import type { AppRow } from '../state/tables.ts';
import { appOf } from './versions.ts';

const byRow = new WeakMap<AppRow, App | null>();
const byTable = new DigestCache<ReadonlyMap<string, App>>();

/** Searching the text saves parsing the files of thousands of apps that have none. */
function withProbes(row: AppRow): App | null {
  const version = currentVersion(row);
  const app = version.app.includes('"probes":') ? appOf(version) : null;
  return app?.probes?.length ? app : null;
}

/** Returns their files, by the name of the app. */
export const probedApps = (state: ReadonlyState): ReadonlyMap<string, App> =>
  byTable.get(state.apps, [state.apps.lo, state.apps.hi], () => {
    const found = new Map<string, App>();
    for (const row of liveApps(state)) {
      const app = byRow.getOrInsertComputed(row, withProbes);
      if (app !== null) found.set(row.name, app);
    }
    return found;
  });

export const probeReferences = ({ probes = [] }: App): Reference[] =>
  probes.flatMap(({ headersSecret: name }, at) =>
    name === undefined ? [] : { list: 'secrets', name, path: `probes[${at}].headersSecret` },
  );
