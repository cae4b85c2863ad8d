/** Finds the edits of a plan from the rows that it writes. The result equals that of comparing the whole documents. */
import { spliceBetween, type StoredListener } from '@flotilla/shared';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { type ConfigPlan, ownerOf, readPlannedParts } from '../../configuration/state/index.ts';
import { type Edit, findEdits, ORDER } from './edits.ts';
import { sharesListeners } from './shared-listeners.ts';

type Routes = StoredListener['routes'];

export function planEdits(state: ReadonlyState, plan: ConfigPlan, revision: number): Edit[] {
  const how = { revision, splitsCertificates: sharesListeners(state) };
  const between = (before: ConfigPlan['listeners'], after: ConfigPlan['listeners']): Edit[] => {
    const read = (overlay: Partial<ConfigPlan>) => readPlannedParts(state, plan, overlay, clusterLevel(state));
    return findEdits(read({ listeners: before }), read({ ...plan, listeners: after }), how);
  };
  const before: ConfigPlan['listeners'] = {};
  const after = { ...plan.listeners };
  for (const [name, next] of Object.entries(plan.listeners)) {
    const row = state.listeners.get(name);
    if (row === undefined || next === null || ownerOf(state, { kind: 'listener', name }) !== undefined) continue;
    const [removed, added] = routesToCompare(row.routes, next.routes);
    before[name] = { ...row, routes: removed };
    after[name] = { ...next, routes: added };
  }
  const edits = between(before, after);
  // An edit of the order lists all routes.
  return edits.some(({ path }) => path[2] === 'routes' && path[3] === ORDER) ? between({}, plan.listeners) : edits;
}

/** Leaves out the unchanged routes, unless one may have the conditions of a changed one, because those are numbered. */
function routesToCompare(before: Routes, after: Routes): [Routes, Routes] {
  const { at, removedCount, added } = spliceBetween(before, after);
  const removed = before.slice(at, at + removedCount);
  const changed = [...removed, ...added];
  const targetOf = ({ match }: Routes[number]) => match.host ?? match.sni ?? match.path ?? match.pathPrefix;
  const targets = new Set(changed.map(targetOf));
  const matches = new Set(changed.map(({ match }) => JSON.stringify(match)));
  const hasDuplicate = before
    .toSpliced(at, removedCount)
    .some((route) => targets.has(targetOf(route)) && matches.has(JSON.stringify(route.match)));
  return hasDuplicate ? [before, after] : [removed, [...added]];
}
