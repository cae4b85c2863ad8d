/** Finds the apps that a request deletes because their set no longer has a file for them. */
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { provenanceOf } from '../resources/versions.ts';
import { liveApps } from '../state/rows.ts';
import type { AppRow } from '../state/tables.ts';
import type { Options } from './target.ts';

/** `given` has the stored names of the request's apps, which includes the previous name of a renamed one. */
export function prunedApps(state: ReadonlyState, given: ReadonlySet<string>, { set, mayPrune }: Options): AppRow[] {
  if (set === undefined || mayPrune === undefined) return [];
  return liveApps(state).filter((row) => !given.has(row.name) && mayPrune(row.name) && provenanceOf(row).set === set);
}
