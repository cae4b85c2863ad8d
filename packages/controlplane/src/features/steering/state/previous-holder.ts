/** What the state shows about the node that released an address, and to which its holder forwards packets. */
import { isRunning } from '@flotilla/shared';
import { memberCondition } from '../../../state/members.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import type { LeaseRow, PreviousHolder } from '../../locks/state/index.ts';

/**
 * Returns the previous holder if it may still have connections through the address `name`. Packets are forwarded only
 * to the latest previous holder, so a move to any third node cuts these connections.
 */
export function servingPredecessor(
  state: ReadonlyState,
  name: string,
  lease: LeaseRow | undefined,
): PreviousHolder | null {
  // An address can return to the node that released it, if the plan has changed in the meantime.
  if (lease?.former === undefined || lease.former.node === lease.holder) return null;
  const { node, link } = lease.former;
  const report = state.steerers.get(node);
  const hasConnections = link !== '' && report !== undefined && report.drained?.includes(name) !== true;
  return hasConnections && isRunning(memberCondition(state, node)) ? lease.former : null;
}

/** Whether a node is draining or stopping, so that its connections end within a deadline. */
export function isFinishing(state: ReadonlyState, id: string): boolean {
  const drain = state.drains.get(id);
  if (drain !== undefined) return drain.phase !== 'drained';
  const report = state.steerers.get(id);
  // A node that cannot hold addresses for any other cause gives its reasons.
  return report?.can.length === 0 && (report.reasons.length === 0 || state.members.get(id)?.ready === false);
}
