/** Reconstructs earlier documents from undo records, and previews future documents from plans. */
import { type Config, LIST_NAMES, type ListName } from '@flotilla/shared';
import { NEWEST_LEVEL } from '@flotilla/shared/schema';
import { emptyPlan } from './config-plan.ts';
import { KINDS } from './kinds.ts';
import type { ConfigPlan } from './plan-result.ts';
import { poolsIn, stateAfter } from './planned-state.ts';
import { type Overlay, readConfig, readHistory, readSettings, steeringOf, steeringPart } from './reads.ts';
import type { ListRows } from '../../../state/rows.ts';
import type { ReadonlyState } from '../../../state/state.ts';

/** Returns the document at a revision, including private keys, or undefined if the revision is not in the history. */
export function readConfigAt(state: ReadonlyState, revision: number, level = NEWEST_LEVEL): Config | undefined {
  if (revision === state.meta.revision) return readConfig(state, level);
  const rows = readHistory(state);
  if (!rows.some((row) => row.previousRevision === revision)) return undefined;
  const undone = rows.filter((row) => row.revision > revision);
  return readDocument(
    state,
    undone.map((row) => row.undo),
    level,
  );
}

/** Shows the tables of the document as they were at a revision, which must be in the history. */
export function stateAt(state: ReadonlyState, revision: number): ReadonlyState {
  const undos = readHistory(state).flatMap((row) => (row.revision > revision ? row.undo : []));
  return stateAfter(state, { ...emptyPlan(), ...mergedOverlay(undos) });
}

/** Returns the current document with the overlays applied in order. A null row in an overlay deletes that row. */
export function readDocument(state: ReadonlyState, overlays: readonly Overlay[], level = NEWEST_LEVEL): Config {
  return readConfig(state, level, mergedOverlay(overlays));
}

function mergedOverlay(overlays: readonly Overlay[]): Record<string, object> {
  const merged: Record<string, object> = {};
  for (const [part, rows] of overlays.flatMap((overlay) => Object.entries(overlay))) {
    const isSingleRow = part === 'settings' || part === 'steering';
    if (rows) merged[part] = isSingleRow ? rows : Object.assign(merged[part] ?? {}, rows);
  }
  return merged;
}

/**
 * Like `readDocument`, but reads only the items that `plan` writes. If it changes the order of a list, the other items of
 * that list have just their names.
 */
export function readPlannedParts(state: ReadonlyState, plan: ConfigPlan, overlay: Overlay, level: number): object {
  const backendOf = (key: string) => overlay.backends?.[key] ?? state.backends.get(key)?.config;
  const itemsIn = <L extends ListName>(list: L): object[] => {
    const written = list === 'pools' ? poolsIn(plan) : new Set(Object.keys(plan[list]));
    const isReordered = plan.order[list] !== undefined;
    if (written.size === 0 && !isReordered) return [];
    const rows = new Map<string, unknown>(Object.entries(overlay[list] ?? {}));
    const names = overlay.order?.[list] ?? state.order.get(list) ?? [];
    return (isReordered ? names : names.filter((name) => written.has(name))).map((name) => {
      if (!written.has(name)) return { name };
      return KINDS[list].complete((rows.get(name) ?? state[list].get(name)) as ListRows[L], level, backendOf);
    });
  };
  return {
    ...Object.fromEntries(LIST_NAMES.map((list) => [list, itemsIn(list)])),
    settings: readSettings(state, level, overlay),
    ...steeringPart(overlay.steering ?? steeringOf(state), level),
  };
}
