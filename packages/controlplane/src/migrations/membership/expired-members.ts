/** Below feature level 7, an expired member left no row. Only the audit trail tells its expiry from a removal. */
import type { ReadonlyState } from '../../state/state.ts';

const NODE_AUTHOR = 'node:';

export function wasExpired(state: ReadonlyState, id: string): boolean {
  if (state.members.has(id) || state.absentMembers.has(id)) return false;
  const removals = [...state.audit.entries()].filter(
    ([, { action, target }]) => action === 'member.remove' && target === id,
  );
  return removals.at(-1)?.[1].author.startsWith(NODE_AUTHOR) === true;
}
