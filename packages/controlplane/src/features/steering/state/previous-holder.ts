/**
 * What the state shows about the nodes that have released an address. Those that still have connections form a chain:
 * the holder forwards the packets of unknown connections to the latest, and each of them to the one before it.
 */
import { isRunning, LEVEL_OF } from '@flotilla/shared';
import { clusterLevel } from '../../../state/feature-level.ts';
import { memberCondition } from '../../../state/members.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import type { LeaseRow, PreviousHolder } from '../../locks/state/index.ts';

/** Returns the nodes that have released the address of a lease, latest first. */
export function previousHolders(lease: LeaseRow | undefined): PreviousHolder[] {
  return lease?.former === undefined ? [] : [lease.former, ...(lease.earlier ?? [])];
}

/**
 * Returns the node to which the holder, or the previous holder `from`, forwards the packets of unknown connections: the
 * next earlier one that may still have connections through the address `name`.
 */
export function servingPredecessor(
  state: ReadonlyState,
  name: string,
  lease: LeaseRow | undefined,
  from?: string,
): PreviousHolder | null {
  const all = previousHolders(lease);
  const earlier = all.slice(all.findIndex(({ node }) => node === from) + 1);
  // An address can return to the node that released it, if the plan has changed in the meantime.
  return earlier.find((previous) => previous.node !== lease?.holder && isServing(state, name, previous)) ?? null;
}

/**
 * Returns the previous holders for the lease that follows `ended`. `released` is absent if its holder has failed. Below
 * feature level 10, only that holder is recorded, so a move to a third node cuts the connections of the first.
 */
export function inheritedHolders(
  state: ReadonlyState,
  { name, holder }: { readonly name: string; readonly holder: string },
  ended: LeaseRow | undefined,
  released: PreviousHolder | undefined,
): Pick<LeaseRow, 'former' | 'earlier'> {
  const known = clusterLevel(state) >= LEVEL_OF.holderChains ? previousHolders(ended) : [];
  const serving = known.filter((item) => ![holder, ended?.holder].includes(item.node) && isServing(state, name, item));
  const [former, ...earlier] = released === undefined ? serving : [released, ...serving];
  return { ...(former && { former }), ...(earlier.length > 0 && { earlier }) };
}

function isServing(state: ReadonlyState, name: string, { node, link }: PreviousHolder): boolean {
  const report = state.steerers.get(node);
  const hasConnections = link !== '' && report !== undefined && report.drained?.includes(name) !== true;
  return hasConnections && isRunning(memberCondition(state, node));
}

/** Whether a node is draining or stopping, so that its connections end within a deadline. */
export function isFinishing(state: ReadonlyState, id: string): boolean {
  const drain = state.drains.get(id);
  if (drain !== undefined) return drain.phase !== 'drained';
  const report = state.steerers.get(id);
  // A node that cannot hold addresses for any other cause gives its reasons.
  return report?.can.length === 0 && (report.reasons.length === 0 || state.members.get(id)?.ready === false);
}
