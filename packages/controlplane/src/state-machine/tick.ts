/** What the passing of log time changes: silent observers, lasting suspicion, hold-downs and ejections that end, old answers, old pins. */
import { type Context, ok } from '../state/context.ts';
import { expireAbsentees } from '../features/discovery/state/discovery.ts';
import { reviewAddresses } from '../features/locks/state/leases.ts';
import { OBSERVER_FRESH_MS, OUTCOME_TTL_MS, TICK_GAP_MS } from '../state/limits.ts';
import type { CommandResult } from '../state/result.ts';
import { dropObservations } from '../features/health/state/observations.ts';
import { sweepPins } from '../features/sessions/state/pinning.ts';
import { byCodeUnit } from '../state/table.ts';
import { isolateSuspects, reviewBackend, reviewVoters } from '../features/health/state/voting.ts';

export function applyTick(context: Context): CommandResult {
  const { state, timeMs } = context;
  context.changes.tickedBy = context.author;
  reviewSilence(context, timeMs - state.meta.tickMs > TICK_GAP_MS);
  state.meta.tickMs = timeMs;
  isolateSuspects(context);
  reviewVoters(context);
  for (const key of [...state.derived.timed].sort(byCodeUnit)) reviewBackend(context, key);
  expireOutcomes(context);
  expireAbsentees(context);
  if (state.leases.size + state.steerers.size > 0) reviewAddresses(context);
  sweepPins(context);
  return ok(context, false);
}

function reviewSilence(context: Context, afterGap: boolean): void {
  const { state, timeMs } = context;
  for (const node of state.observers.sortedKeys()) {
    const row = state.observers.get(node);
    if (row?.fresh !== true) continue;
    if (afterGap) {
      state.observers.set(node, { ...row, heardMs: timeMs });
    } else if (timeMs - row.heardMs > OBSERVER_FRESH_MS) {
      state.observers.set(node, { ...row, fresh: false });
      dropObservations(context, node);
    }
  }
}

function expireOutcomes({ state, timeMs }: Context): void {
  for (;;) {
    const key = state.outcomes.oldestKey();
    if (key === undefined || timeMs - (state.outcomes.get(key)?.timeMs ?? 0) <= OUTCOME_TTL_MS) return;
    state.outcomes.deleteOldest();
  }
}
