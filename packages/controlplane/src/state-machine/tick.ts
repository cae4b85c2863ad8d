/** The `tick` command, which lets features act on the passing of log time. */
import { STATE_FEATURES } from '../features/state.ts';
import { type Context, ok } from '../state/context.ts';
import { TICK_GAP_MS } from '../state/limits.ts';
import type { CommandResult } from '../state/result.ts';
import { expireOutcomes } from './outcomes.ts';

const TICK_HOOKS = STATE_FEATURES.flatMap((feature) => feature.onTick ?? []);

export function applyTick(context: Context): CommandResult {
  const { state, timeMs } = context;
  context.changes.tickedBy = context.author;
  const isAfterGap = timeMs - state.meta.tickMs > TICK_GAP_MS;
  state.meta.tickMs = timeMs;
  expireOutcomes(context);
  for (const hook of TICK_HOOKS) hook(context, isAfterGap);
  return ok(context, false);
}
