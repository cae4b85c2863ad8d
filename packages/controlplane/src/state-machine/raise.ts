/** Raises the cluster's feature level, and runs the conversions that the new level needs. */
import { keptDefaults } from '../migrations/kept-defaults.ts';
import { startLastingAudit } from '../migrations/lasting-audit.ts';
import type { FeaturesRaise } from '../state/commands.ts';
import { type Context, ok, refuse } from '../state/context.ts';
import { clusterLevel, FEATURE_ROW } from '../state/feature-level.ts';
import { callHooks } from '../state/feature.ts';
import { recordAudit } from '../state/journal.ts';
import type { CommandResult } from '../state/result.ts';

export function applyRaise(context: Context, { level }: FeaturesRaise): CommandResult {
  const { state } = context;
  const previous = clusterLevel(state);
  if (level <= previous) return ok(context, false);
  const rows = [...state.members.entries()].map(([, row]) => row);
  const behind = rows.filter((row) => row.featureLevel < level).map((row) => row.id);
  if (rows.length === 0 || behind.length > 0) {
    return refuse(context, 'CONFLICT', `not every member speaks feature level ${level}: ${behind.join(', ')}`);
  }
  state.features.set(FEATURE_ROW, { level, index: context.index, ...keptDefaults(state, level) });
  callHooks(state, 'onLevelRaised', context, previous);
  recordAudit(context, 'cluster', `feature level ${level}`);
  startLastingAudit(state);
  return ok(context, true);
}
