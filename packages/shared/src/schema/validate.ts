/**
 * From anything to a normalised configuration document, or to the full list of what is wrong with it.
 *
 * Pure and total. Faults of shape and of relations are reported together, wherever the relations can still be judged.
 */
import type { TSchema } from 'typebox';
import type { FaultDetail } from '../errors.ts';
import { checkShape, Faults, fieldPath } from './check.ts';
import {
  type CertificateConfig,
  CertificateSchema,
  type Config,
  ConfigSchema,
  KEPT_KEY,
  type SettingsConfig,
  SettingsSchema,
} from './config.ts';
import { complete, NEWEST_LEVEL, schemaAt } from './levels.ts';
import { LEVEL_4_MAX_COUNT, VALUES_MAX_COUNT } from './limits.ts';
import { type BackendConfig, BackendSchema, type PoolConfig, PoolSchema } from './pool.ts';
import { checkRelations } from './relations.ts';
import { checkBackend } from './relations-pool.ts';

export type Validated<T> =
  | { readonly ok: true; readonly value: T; readonly warnings: readonly FaultDetail[] }
  | { readonly ok: false; readonly faults: readonly FaultDetail[] };

export type ValidatedConfig =
  | { readonly ok: true; readonly config: Config; readonly warnings: readonly FaultDetail[] }
  | { readonly ok: false; readonly faults: readonly FaultDetail[] };

/** Private keys by certificate name, which `(kept)` stands for. */
type Keys = Pick<ReadonlyMap<string, string>, 'get'>;
const NO_KEYS: Keys = new Map();

/** `level`: the feature level whose rules hold; what came later is not known then. */
export function validateConfig(
  document: unknown,
  keys = NO_KEYS,
  level = NEWEST_LEVEL,
  { checksRelations = true } = {},
): ValidatedConfig {
  const faults = new Faults();
  const shaped = shapeAt(level, ConfigSchema, document ?? {}, faults);
  const wellShaped = !faults.any;
  faults.settle();
  const config = keepKeys(fitTimeouts(shaped as Config, document), keys, faults);
  const warnings = new Faults();
  if (checksRelations && (wellShaped || !faults.has(''))) checkRelations(config, { faults, warnings, level });
  return faults.any ? { ok: false, faults: faults.all() } : { ok: true, config, warnings: warnings.all() };
}

/** With all that this version knows, at its defaults, where the level does not know it. */
function shapeAt(level: number, schema: TSchema, value: unknown, faults: Faults): unknown {
  const spoken = schemaAt(schema, level);
  const shaped = checkShape(spoken, value, faults, level >= 5 ? VALUES_MAX_COUNT : LEVEL_4_MAX_COUNT.values);
  return spoken === schema ? shaped : complete<TSchema>(schema, shaped);
}

/** Relations only, of a document that is made of normalised parts. */
export function validateRelations(config: Config, level = NEWEST_LEVEL): ValidatedConfig {
  const faults = new Faults();
  const warnings = new Faults();
  checkRelations(config, { faults, warnings, level });
  return faults.any ? { ok: false, faults: faults.all() } : { ok: true, config, warnings: warnings.all() };
}

/** A short interval alone is not a fault: the default timeout gives way. One that was written down is kept, and may be at fault. */
function fitTimeouts(config: Config, document: unknown): Config {
  const given = (document as { readonly pools?: readonly unknown[] } | null | undefined)?.pools;
  return { ...config, pools: config.pools.map((pool, at) => fitTimeout(pool, given?.[at])) };
}

function fitTimeout(pool: PoolConfig, given: unknown): PoolConfig {
  const { health } = pool;
  if (health.timeoutMs <= health.intervalMs) return pool;
  const written = (given as { readonly health?: { readonly timeoutMs?: unknown } } | null | undefined)?.health
    ?.timeoutMs;
  return written === undefined ? { ...pool, health: { ...health, timeoutMs: health.intervalMs } } : pool;
}

function keepKeys(config: Config, keys: Keys, faults: Faults): Config {
  if (!config.certificates.some(({ keyPem }) => keyPem === KEPT_KEY)) return config;
  const certificates = config.certificates.map((certificate, at) =>
    keepKey(certificate, `certificates[${at}]`, keys, faults),
  );
  return { ...config, certificates };
}

function keepKey(certificate: CertificateConfig, path: string, keys: Keys, faults: Faults): CertificateConfig {
  if (certificate.keyPem !== KEPT_KEY) return certificate;
  const keyPem = keys.get(certificate.name);
  if (keyPem !== undefined && keyPem !== '') return { ...certificate, keyPem };
  faults.add(
    fieldPath(path, 'keyPem'),
    `is "${KEPT_KEY}", but there is no key of certificate "${certificate.name}" to keep`,
  );
  return { ...certificate, keyPem: '' };
}

export function validatePool(value: unknown, level = NEWEST_LEVEL): Validated<PoolConfig> {
  return validateItem<PoolConfig>(PoolSchema, level, value, (pool) => fitTimeout(pool, value));
}

/** A backend stands alone: nothing outside it is referred to. */
export function validateBackend(value: unknown, level = NEWEST_LEVEL): Validated<BackendConfig> {
  return validateItem<BackendConfig>(BackendSchema, level, value, (backend, faults) => {
    checkBackend(backend, '', faults);
    return backend;
  });
}

export function validateCertificate(
  value: unknown,
  keys = NO_KEYS,
  level = NEWEST_LEVEL,
): Validated<CertificateConfig> {
  return validateItem<CertificateConfig>(CertificateSchema, level, value, (one, faults) =>
    keepKey(one, '', keys, faults),
  );
}

export function validateSettings(value: unknown, level = NEWEST_LEVEL): Validated<SettingsConfig> {
  return validateItem<SettingsConfig>(SettingsSchema, level, value);
}

/** One item of a list, alone. */
export function validateItem<T>(
  schema: TSchema,
  level: number,
  value: unknown,
  more: (value: T, faults: Faults) => T = (same) => same,
): Validated<T> {
  const faults = new Faults();
  const shaped = shapeAt(level, schema, value ?? {}, faults) as T;
  faults.settle();
  const result = more(shaped, faults);
  return faults.any ? { ok: false, faults: faults.all() } : { ok: true, value: result, warnings: [] };
}
