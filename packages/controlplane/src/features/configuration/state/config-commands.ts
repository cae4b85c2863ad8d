/**
 * Commands that change the configuration. Each is first planned, which validates it against the state at its log
 * position, and then committed. A dry run stops after planning.
 */
import { type Config, type ErrorDetail, LEVEL_OF } from '@flotilla/shared';
import { fillKeptSettings, validateConfig, validateRelations } from '@flotilla/shared/schema';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { callHooks } from '../../../state/feature.ts';
import type { CommandResult } from '../../../state/result.ts';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { keepReservations } from './assignments.ts';
import { BackendSetPlan } from './backend-set-plan.ts';
import { ownershipOfRollback } from './changed-owners.ts';
import type { BackendSet, ConfigReplace, ConfigRollback } from './commands.ts';
import { commitPlan, emptyPlan, isEmptyPlan, planDocument } from './config-plan.ts';
import { recordInput, withCommit } from './inputs.ts';
import { keptValues } from './kinds.ts';
import { type Unchanged, validatePartial } from './partial-document.ts';
import { type ConfigCommand, invalidConfig, type Planned, type Refused, refused } from './plan-result.ts';
import { planResource } from './resource-commands.ts';
import { versionMismatch } from './resource-version.ts';
import { readRollback } from './rollback.ts';
import { planSummary } from './summary.ts';

/**
 * Plans a command without changing the state. `level` selects the validation rules and defaults to the cluster's
 * feature level.
 */
export function planConfigCommand(state: ReadonlyState, command: ConfigCommand, level = clusterLevel(state)): Planned {
  const outdated = revisionMismatchOf(state, command.ifMatch) ?? appsMismatchOf(state, command);
  if (outdated !== null) return outdated;
  const mismatch = 'ifVersion' in command ? versionMismatch(state, command) : null;
  if (mismatch !== null) return mismatch;
  if (command.type === 'backend.set') return planBackendSet(state, command);
  const owned = 'kind' in command ? callHooks(state, 'ownershipError', state, command).find(Boolean) : null;
  if (owned) return refused('CONFLICT', owned);
  return withoutConflicts(state, planChange(state, command, level));
}

export function revisionMismatchOf({ meta: { revision } }: ReadonlyState, ifMatch: number | undefined): Refused | null {
  if (ifMatch === undefined || ifMatch === revision) return null;
  const details = [{ path: 'revision', message: String(revision) }];
  return refused('REVISION_MISMATCH', `the configuration is at revision ${revision}, not ${ifMatch}`, details);
}

export const APP_CHANGED = 'an app changed at the same time; repeat the request';

function appsMismatchOf(state: ReadonlyState, command: ConfigCommand): Refused | null {
  const ifApps = 'ifApps' in command ? command.ifApps : undefined;
  if (ifApps === undefined || callHooks(state, 'digestOfApps', state).includes(ifApps)) return null;
  return refused('CONFLICT', APP_CHANGED);
}

/** Refuses a plan that would take something from a provider. */
export function withoutConflicts(state: ReadonlyState, planned: Planned): Planned {
  const details = planned.ok ? callHooks(state, 'planConflicts', state, planned.plan).flat() : [];
  if (details.length === 0) return planned;
  return refused('CONFLICT', 'the change conflicts with resources of a provider', details);
}

function planChange(state: ReadonlyState, command: Exclude<ConfigCommand, BackendSet>, level: number): Planned {
  switch (command.type) {
    case 'config.replace':
      return planReplace(state, command, level);
    case 'config.rollback':
      return planRollback(state, command, level);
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
  const { created } = planned;
  const changed = planned instanceof BackendSetPlan || !isEmptyPlan(planned.plan);
  const obstacle = changed && callHooks(context.state, 'beforeChange', context, planned, command).find(Boolean);
  if (obstacle) return refuse(context, 'CONFLICT', obstacle);
  if (planned instanceof BackendSetPlan) {
    planned.commit(context, command.ifMatch !== undefined);
    return ok(context, true);
  }
  const input = command.type === 'config.replace' ? command.input : undefined;
  // A conditional write creates a revision even if nothing changes, so that only one concurrent writer succeeds.
  // One that only stores its input overwrites nothing.
  if (changed || (command.ifMatch !== undefined && input === undefined)) {
    const { plan, target } = planned;
    const ownership =
      command.type === 'config.rollback' ? ownershipOfRollback(context.state, plan, command.revision) : undefined;
    // Lower levels digest the summary, and their nodes word it without the commit.
    const commit = clusterLevel(context.state) >= LEVEL_OF.freeWording ? input?.file.commit : undefined;
    commitPlan(context, plan, {
      target,
      summary: withCommit(changed ? planned.summary : 'no change', commit),
      ownership,
    });
  }
  if (command.type === 'config.rollback') callHooks(context.state, 'afterRollback', context, command.revision);
  if (command.type === 'resource.put' && (command.kind === 'certificate' || command.kind === 'secret'))
    callHooks(context.state, 'onResourceStored', context, command, created === true);
  if (input !== undefined) recordInput(context, input);
  return ok(context, changed, created);
}

function mayTakeLong(command: ConfigCommand): boolean {
  if (command.type === 'backend.set') return false;
  return !('kind' in command) || command.kind === 'listener' || command.type === 'resource.delete';
}

function planReplace(state: ReadonlyState, command: ConfigReplace, level: number): Planned {
  if (command.isPartial === true) {
    const whole = validatePartial(state, command.document, level);
    if (!whole.ok) return invalidConfig(whole.errors);
    return planTarget(state, withKeptParts(state, whole.config), whole.warnings, whole.unchanged);
  }
  const validated = validateConfig(command.document, keptValues(state), level);
  if (!validated.ok) return invalidConfig(validated.errors);
  return planTarget(state, withKeptParts(state, validated.config), validated.warnings);
}

function withKeptParts(state: ReadonlyState, config: Config): Config {
  return fillKeptSettings(keepReservations(state, config), (name) => state.settings.get('settings')?.[name]);
}

function planRollback(state: ReadonlyState, command: ConfigRollback, level: number): Planned {
  const document = readRollback(state, command);
  if (document === undefined)
    return refused('NOT_FOUND', `revision ${command.revision} is not in the history; see GET /v1/config/history`);
  const validated = validateRelations(document, level);
  if (!validated.ok) return invalidConfig(validated.errors);
  const planned = planTarget(state, document, validated.warnings);
  const error = callHooks(state, 'restoreError', state, planned.plan, command.revision + 1).find(Boolean);
  const remedy =
    level < LEVEL_OF.itemOwners
      ? 'to restore its earlier value too, use --exact'
      : 'choose a later revision, or roll back with --keep-apps and without --exact';
  if (error) return refused('CONFLICT', `${error}; ${remedy}`);
  return { ...planned, summary: `back to revision ${command.revision}: ${planned.summary}` };
}

function planTarget(state: ReadonlyState, config: Config, warnings: readonly ErrorDetail[], unchanged?: Unchanged) {
  const plan = planDocument(state, config, unchanged);
  return { ok: true, plan, target: 'config', summary: planSummary(state, plan), warnings } as const;
}

function planBackendSet(state: ReadonlyState, command: BackendSet): Planned {
  const key = backendKey(command.pool, command.id);
  const row = state.backends.get(key);
  if (row === undefined) return refused('NOT_FOUND', `there is no backend ${key}`);
  const { config } = row;
  const { weight = config.weight, state: next = config.state } = command;
  if (weight !== config.weight || next !== config.state)
    return new BackendSetPlan(key, row, { ...config, weight, state: next });
  const target = `backend ${key}`;
  return { ok: true, plan: emptyPlan(), target, summary: `${target}: `, warnings: [] };
}
