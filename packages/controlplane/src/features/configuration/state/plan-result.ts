/** The types of configuration commands, and the results of planning them. */
import type { ErrorCode, ErrorDetail, ListName, StoredBackend, StoredSettings, StoredSteering } from '@flotilla/shared';
import type { GuardSettings } from '@flotilla/shared/schema';
import type { ListRows } from '../../../state/rows.ts';
import type {
  BackendSet,
  ConfigReplace,
  ConfigRollback,
  ResourceDelete,
  ResourcePatch,
  ResourcePut,
} from './commands.ts';

/** New rows by key. Null deletes a row. An undo record has the same shape. */
export type ConfigPlan = { readonly [L in ListName]: Record<string, ListRows[L] | null> } & {
  readonly backends: Record<string, StoredBackend | null>;
  settings: StoredSettings | null;
  steering: StoredSteering | null;
  readonly order: Record<string, readonly string[]>;
};

export type ResourceCommand = ResourcePut | ResourcePatch | ResourceDelete;
export type ConfigCommand = ConfigReplace | ConfigRollback | BackendSet | ResourceCommand;

export interface PlannedOk {
  readonly ok: true;
  readonly plan: ConfigPlan;
  readonly target: string;
  readonly summary: string;
  readonly warnings: readonly ErrorDetail[];
  readonly created?: boolean;
}

export interface Refused {
  readonly ok: false;
  readonly code: ErrorCode;
  readonly message: string;
  readonly details: readonly ErrorDetail[];
}

export type Planned = PlannedOk | Refused;

export function refused(code: ErrorCode, message: string, details: readonly ErrorDetail[] = []): Refused {
  return { ok: false, code, message, details };
}

export const invalid = (target: string, errors: readonly ErrorDetail[]): Refused =>
  refused('INVALID_CONFIG', `${target} has ${errors.length} fault${errors.length === 1 ? '' : 's'}`, errors);

export const invalidConfig = (errors: readonly ErrorDetail[]): Refused => invalid('the configuration', errors);

/** A command of the configuration, or that of another feature which commits a delta. */
export type Change = ConfigCommand | { readonly type: 'delta'; readonly guard: GuardSettings | undefined };
