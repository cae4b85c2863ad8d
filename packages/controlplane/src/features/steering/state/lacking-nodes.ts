/** Keeps addresses away from the nodes that lack files or sockets which other nodes have. */
import type { ReadonlyState } from '../../../state/state.ts';

/** Nodes check their paths at different moments, so a holder gives way only to a difference that has lasted this long. */
const STABLE_MS = 15_000;

export const lackingCount = (state: ReadonlyState, id: string): number => state.steerers.get(id)?.lacking?.count ?? 0;

/** Removes the address from the nodes that lack more than another one. */
export function excludeLacking(
  state: ReadonlyState,
  nodes: readonly { readonly id: string; readonly can: Set<string> }[],
  { name, holder }: { readonly name: string; readonly holder: string | null },
): void {
  const capable = nodes.filter(({ can }) => can.has(name));
  const fewest = Math.min(...capable.map(({ id }) => lackingCount(state, id)));
  const isStable = capable.every(({ id }) => {
    const row = state.steerers.get(id);
    return state.meta.logTimeMs - (row?.lacking?.sinceMs ?? row?.sinceMs ?? 0) >= STABLE_MS;
  });
  for (const { id, can } of capable)
    if (lackingCount(state, id) > fewest && (id !== holder || isStable)) can.delete(name);
}
