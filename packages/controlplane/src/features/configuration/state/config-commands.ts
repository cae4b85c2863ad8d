/**
 * Commands that change the configuration. Each is planned first (checked as a whole, against the state of its own place in
 * the log) and then committed; a dry run plans only.
 */
import type { Config, ErrorDetail } from '@flotilla/shared';
import { validateConfig, validateRelations } from '@flotilla/shared/schema';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { CommandResult } from '../../../state/result.ts';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { NumbersPlan } from './backend-set/plan.ts';
import type { BackendSet, ConfigReplace, ConfigRollback } from './commands.ts';
import { commitPlan, emptyPlan, isEmptyPlan, planDocument } from './config-plan.ts';
import { privateKeys } from './kinds.ts';
import { type Unchanged, validatePartial } from './partial-document.ts';
import type { ConfigCommand, Planned } from './plan-result.ts';
import { planResource } from './resource-commands.ts';
import { readRollback } from './rollback.ts';
import { planSummary } from './summary.ts';

/** Reads only: the same for a dry run and for the real thing. `level`: whose rules hold; the cluster's where it is not given. */
export function planConfigCommand(state: ReadonlyState, command: ConfigCommand, level = clusterLevel(state)): Planned {
  const { revision } = state.meta;
  if (command.ifMatch !== undefined && command.ifMatch !== revision) {
    const details = [{ path: 'revision', message: String(revision) }];
    const message = `the configuration is at revision ${revision}, not ${command.ifMatch}`;
    return { ok: false, code: 'REVISION_MISMATCH', message, details };
  }
  switch (command.type) {
    case 'config.replace':
      return planReplace(state, command, level);
    case 'config.rollback':
      return planRollback(state, command, level);
    case 'backend.set':
      return planBackendSet(state, command);
    case 'resource.put':
    case 'resource.patch':
    case 'resource.delete':
      return planResource(state, command, level);
  }
}

export function applyConfigCommand(context: Context, command: ConfigCommand): CommandResult {
  if (mayTakeLong(command)) context.changes.beforeLongStep();
  const planned = planConfigCommand(context.state, command);
  if (!planned.ok) return refuse(context, planned.code, planned.message, planned.details);
  if (planned instanceof NumbersPlan) {
    planned.commit(context, command.ifMatch !== undefined);
    return ok(context, true);
  }
  const changed = !isEmptyPlan(planned.plan);
  // A conditional write uses its revision up even where it changes nothing: exactly one writer may win it.
  if (changed || command.ifMatch !== undefined) {
    commitPlan(context, planned.plan, planned.target, changed ? planned.summary : 'no change');
  }
  return ok(context, changed, planned.created);
}

function mayTakeLong(command: ConfigCommand): boolean {
  if (command.type === 'backend.set') return false;
  return !('kind' in command) || command.kind === 'listener' || command.type === 'resource.delete';
}

function planReplace(state: ReadonlyState, command: ConfigReplace, level: number): Planned {
  if (command.isPartial === true) {
    const whole = validatePartial(state, command.document, level);
    return whole.ok ? planTarget(state, whole.config, whole.warnings, whole.unchanged) : invalid(whole.errors);
  }
  const validated = validateConfig(command.document, privateKeys(state), level);
  return validated.ok ? planTarget(state, validated.config, validated.warnings) : invalid(validated.errors);
}

function planRollback(state: ReadonlyState, command: ConfigRollback, level: number): Planned {
  const document = readRollback(state, command);
  if (document === undefined) {
    const message = `revision ${command.revision} is not in the history; see GET /v1/config/history`;
    return { ok: false, code: 'NOT_FOUND', message, details: [] };
  }
  const validated = validateRelations(document, level);
  if (!validated.ok) return invalid(validated.errors);
  const planned = planTarget(state, document, validated.warnings);
  return { ...planned, summary: `back to revision ${command.revision}: ${planned.summary}` };
}

function planTarget(state: ReadonlyState, config: Config, warnings: readonly ErrorDetail[], unchanged?: Unchanged) {
  const plan = planDocument(state, config, unchanged);
  return { ok: true, plan, target: 'config', summary: planSummary(state, plan), warnings } as const;
}

function invalid(faults: readonly ErrorDetail[]): Planned {
  const message = `the configuration has ${faults.length} fault${faults.length === 1 ? '' : 's'}`;
  return { ok: false, code: 'INVALID_CONFIG', message, details: faults };
}

function planBackendSet(state: ReadonlyState, command: BackendSet): Planned {
  const key = backendKey(command.pool, command.id);
  const row = state.backends.get(key);
  if (row === undefined) {
    return { ok: false, code: 'NOT_FOUND', message: `there is no backend ${key}`, details: [] };
  }
  const { config } = row;
  const { weight = config.weight, state: next = config.state } = command;
  if (weight !== config.weight || next !== config.state)
    return new NumbersPlan(key, row, { ...config, weight, state: next });
  const target = `backend ${key}`;
  return { ok: true, plan: emptyPlan(), target, summary: `${target}: `, warnings: [] };
}
