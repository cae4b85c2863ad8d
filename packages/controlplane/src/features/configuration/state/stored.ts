/**
 * Between the configuration as its readers know it and the rows that the state keeps. Rows lack what came after the first
 * release and is the default, so that every version keeps, and hashes, the same: it is filled in here and nowhere else.
 *
 * `level`: only what that feature level knows, for those who write back what they read.
 */
import type {
  BackendConfig,
  PoolConfig,
  SettingsConfig,
  SteeringConfig,
  StoredBackend,
  StoredSettings,
  StoredSteering,
} from '@flotilla/shared';
import {
  BackendSchema,
  compact,
  complete,
  NEWEST_LEVEL,
  PoolSchema,
  schemaAt,
  SettingsSchema,
  SteeringSchema,
} from '@flotilla/shared/schema';
import type { PoolRow } from '../../../state/rows.ts';

export function completeBackend(row: StoredBackend, level = NEWEST_LEVEL): BackendConfig {
  return complete(schemaAt(BackendSchema, level), row);
}

/** With the backends that it is given in place of their ids. */
export function completePool(row: PoolRow, backends: readonly StoredBackend[], level = NEWEST_LEVEL): PoolConfig {
  return complete(schemaAt(PoolSchema, level), { ...row, backends });
}

export function completeSettings(row: StoredSettings, level = NEWEST_LEVEL): SettingsConfig {
  return complete(schemaAt(SettingsSchema, level), row);
}

export function backendConfigRow(backend: BackendConfig): StoredBackend {
  return compact(BackendSchema, backend);
}

/** Its backends have rows of their own. */
export function poolRow(pool: PoolConfig): PoolRow {
  return { ...compact(PoolSchema, { ...pool, backends: [] }), backends: pool.backends.map(({ id }) => id) };
}

export function settingsRow(settings: SettingsConfig): StoredSettings {
  return compact(SettingsSchema, settings);
}

export function completeSteering(row: StoredSteering, level = NEWEST_LEVEL): SteeringConfig {
  return complete(schemaAt(SteeringSchema, level), row);
}

export function steeringRow(steering: SteeringConfig): StoredSteering {
  return compact(SteeringSchema, steering);
}
