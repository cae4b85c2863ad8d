/** Health changes that depend on time alone: observers time out or become isolated, and hold-downs and ejections end. */
import { isWitness } from '@flotilla/shared';
import type { Context } from '../../../state/context.ts';
import { OBSERVER_FRESH_MS } from '../../../state/limits.ts';
import { byCodeUnit } from '../../../state/table.ts';
import { hasStrictObservations } from './checks.ts';
import { dropObservations } from './observations.ts';
import { reviewBackend } from './verdict-review.ts';
import { isolateSuspects, reviewSuspects, reviewVoters } from './voting.ts';

export function reviewHealth(context: Context, isAfterGap: boolean): void {
  expireObservers(context, isAfterGap);
  // The observations that made a node suspect may have ended with their backend or check.
  if (hasStrictObservations(context.state)) reviewSuspects(context);
  isolateSuspects(context);
  reviewVoters(context);
  for (const key of [...context.state.derived.timed].sort(byCodeUnit)) reviewBackend(context, key);
}

function expireObservers(context: Context, isAfterGap: boolean): void {
  const { state, timeMs } = context;
  for (const node of state.observers.sortedKeys()) {
    const row = state.observers.get(node);
    if (row?.fresh !== true) continue;
    // Every member becomes an observer when it announces itself, but a witness checks nothing.
    const checksNothing = hasStrictObservations(state) && isWitness(state.members.get(node));
    if (isAfterGap && !checksNothing) {
      state.observers.set(node, { ...row, heardMs: timeMs });
    } else if (checksNothing || timeMs - row.heardMs > OBSERVER_FRESH_MS * (row.heartbeatScale ?? 1)) {
      state.observers.set(node, { ...row, fresh: false });
      dropObservations(context, node);
    }
  }
}
