/** Previews a configuration command without applying it, for dry runs and for validation before a proposal. */
import type { Config, ConfigDiff } from '@flotilla/shared';
import { planConfigCommand } from './config-commands.ts';
import { isEmptyPlan } from './config-plan.ts';
import { diffConfig } from './diff.ts';
import { readConfigAt, readDocument } from './history.ts';
import type { ConfigCommand, PlannedOk, Refused } from './plan-result.ts';
import { readConfig } from './reads.ts';
import type { ReadonlyState } from '../../../state/state.ts';

interface Preview extends Required<Omit<PlannedOk, 'target'>> {
  readonly changed: boolean;
  readonly diff: ConfigDiff;
  /** The resulting document, used to validate certificates. It contains private keys and must not be exposed. */
  readonly after: Config;
}

export function previewConfigCommand(state: ReadonlyState, command: ConfigCommand): Preview | Refused {
  const planned = planConfigCommand(state, command);
  if (!planned.ok) return planned;
  const { plan, summary, warnings, created = false } = planned;
  const after = readDocument(state, [plan]);
  const diff = diffConfig(readConfig(state), after);
  return { ok: true, changed: !isEmptyPlan(plan), created, summary, warnings, plan, diff, after };
}

/** Returns the diff introduced by `revision`, or undefined if it is not in the history. */
export function diffOfRevision(state: ReadonlyState, revision: number): ConfigDiff | undefined {
  const previous = state.history.get(String(revision))?.previousRevision;
  const before = previous === undefined ? undefined : readConfigAt(state, previous);
  const after = readConfigAt(state, revision);
  return before === undefined || after === undefined ? undefined : diffConfig(before, after);
}
