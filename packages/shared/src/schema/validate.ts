/**
 * Turns arbitrary input into a normalized configuration, or into a complete list of errors.
 *
 * The functions are pure and never throw. Schema errors and cross-field errors are reported together whenever possible.
 */
import type { TSchema } from 'typebox';
import { LEVEL_OF } from '../feature-levels.ts';
import type { ErrorDetail } from '../errors.ts';
import { checkShape, ErrorCollector, fieldPath } from './language/check.ts';
import {
  type CertificateConfig,
  CertificateSchema,
  type Config,
  ConfigSchema,
  KEPT_KEY,
  type SecretConfig,
  SecretSchema,
  type SettingsConfig,
  SettingsSchema,
} from './config.ts';
import { complete, NEWEST_LEVEL, schemaAt } from './language/levels.ts';
import { LEVEL_4_MAX_COUNT, VALUES_MAX_COUNT } from './limits.ts';
import { type BackendConfig, BackendSchema, type PoolConfig, PoolSchema } from './pools/pool.ts';
import { checkRelations } from './relations.ts';
import { checkBackend } from './pools/relations.ts';

export type Validated<T> =
  | { readonly ok: true; readonly value: T; readonly warnings: readonly ErrorDetail[] }
  | { readonly ok: false; readonly errors: readonly ErrorDetail[] };

export type ValidatedConfig =
  | { readonly ok: true; readonly config: Config; readonly warnings: readonly ErrorDetail[] }
  | { readonly ok: false; readonly errors: readonly ErrorDetail[] };

/** Looks up what the `(kept)` placeholder stands for: the private key of a certificate, or the value of a secret. */
export interface KeptValues {
  get(name: string, list: 'certificates' | 'secrets'): string | undefined;
}
const NO_KEYS: KeptValues = new Map();

/** Validates with the rules of feature level `level`. Fields of later levels are rejected as unknown. */
export function validateConfig(
  document: unknown,
  keys = NO_KEYS,
  level = NEWEST_LEVEL,
  { checksRelations = true } = {},
): ValidatedConfig {
  const errors = new ErrorCollector();
  const shaped = shapeAt(level, ConfigSchema, document ?? {}, errors);
  const wellShaped = !errors.any;
  errors.settle();
  const config = keepKeys(fitTimeouts(shaped as Config, document), keys, errors);
  const warnings = new ErrorCollector();
  if (checksRelations && (wellShaped || !errors.has(''))) checkRelations(config, { errors, warnings, level });
  if (!errors.any) return { ok: true, config, warnings: warnings.all() };
  return {
    ok: false,
    errors: errors.all().map((error) => (IN_SECRETS.test(error.path) ? withoutValue(error) : error)),
  };
}

const IN_SECRETS = /^secrets(\[|$)/;

/** Removes the rejected value from a message. In a malformed secret, any field may hold the confidential text. */
function withoutValue({ path, message }: ErrorDetail): ErrorDetail {
  return { path, message: message.replace(/, is .*/s, '') };
}

/** Validates against the schema of `level`, then fills in the defaults of later properties. */
function shapeAt(level: number, schema: TSchema, value: unknown, errors: ErrorCollector): unknown {
  const levelSchema = schemaAt(schema, level);
  const shaped = checkShape(
    levelSchema,
    value,
    errors,
    level >= LEVEL_OF.largeConfigurations ? VALUES_MAX_COUNT : LEVEL_4_MAX_COUNT.values,
  );
  return levelSchema === schema ? shaped : complete<TSchema>(schema, shaped);
}

/** Runs only the cross-field checks, on a document assembled from normalized parts. */
export function validateRelations(config: Config, level = NEWEST_LEVEL): ValidatedConfig {
  const errors = new ErrorCollector();
  const warnings = new ErrorCollector();
  checkRelations(config, { errors, warnings, level });
  return errors.any ? { ok: false, errors: errors.all() } : { ok: true, config, warnings: warnings.all() };
}

/**
 * Shortens the default health check timeout to fit a short interval. An explicit timeout is kept, and may cause an
 * error.
 */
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

function keepKeys(config: Config, keys: KeptValues, errors: ErrorCollector): Config {
  const certificates = config.certificates.map((certificate, at) =>
    keepKey(certificate, `certificates[${at}]`, keys, errors),
  );
  const secrets = config.secrets.map((secret, at) => keepValue(secret, `secrets[${at}]`, keys, errors));
  return { ...config, certificates, secrets };
}

function keepValue(secret: SecretConfig, path: string, keys: KeptValues, errors: ErrorCollector): SecretConfig {
  if (secret.value !== KEPT_KEY) return secret;
  const value = keys.get(secret.name, 'secrets');
  if (value !== undefined) return { ...secret, value };
  errors.add(fieldPath(path, 'value'), `is "${KEPT_KEY}", but there is no secret "${secret.name}" to keep`);
  return secret;
}

function keepKey(
  certificate: CertificateConfig,
  path: string,
  keys: KeptValues,
  errors: ErrorCollector,
): CertificateConfig {
  if (certificate.keyPem !== KEPT_KEY) return certificate;
  const keyPem = keys.get(certificate.name, 'certificates');
  if (keyPem !== undefined && keyPem !== '') return { ...certificate, keyPem };
  errors.add(
    fieldPath(path, 'keyPem'),
    `is "${KEPT_KEY}", but there is no key of certificate "${certificate.name}" to keep`,
  );
  return { ...certificate, keyPem: '' };
}

export function validatePool(value: unknown, level = NEWEST_LEVEL): Validated<PoolConfig> {
  return validateItem<PoolConfig>(PoolSchema, level, value, (pool) => fitTimeout(pool, value));
}

/** Validates a backend by itself. That is complete, except for the uses of a pool that rule out Unix sockets. */
export function validateBackend(value: unknown, level = NEWEST_LEVEL): Validated<BackendConfig> {
  return validateItem<BackendConfig>(BackendSchema, level, value, (backend, errors) => {
    checkBackend(backend, '', errors, level);
    return backend;
  });
}

export function validateCertificate(
  value: unknown,
  keys = NO_KEYS,
  level = NEWEST_LEVEL,
): Validated<CertificateConfig> {
  return validateItem<CertificateConfig>(CertificateSchema, level, value, (certificate, errors) =>
    keepKey(certificate, '', keys, errors),
  );
}

export function validateSecret(value: unknown, keys = NO_KEYS, level = NEWEST_LEVEL): Validated<SecretConfig> {
  const validated = validateItem<SecretConfig>(SecretSchema, level, value, (secret, errors) =>
    keepValue(secret, '', keys, errors),
  );
  return validated.ok ? validated : { ok: false, errors: validated.errors.map(withoutValue) };
}

export function validateSettings(value: unknown, level = NEWEST_LEVEL): Validated<SettingsConfig> {
  return validateItem<SettingsConfig>(SettingsSchema, level, value);
}

/** Validates a single resource, without the rest of the document. */
export function validateItem<T>(
  schema: TSchema,
  level: number,
  value: unknown,
  refine: (value: T, errors: ErrorCollector) => T = (same) => same,
): Validated<T> {
  const errors = new ErrorCollector();
  const shaped = shapeAt(level, schema, value ?? {}, errors) as T;
  errors.settle();
  const result = refine(shaped, errors);
  return errors.any ? { ok: false, errors: errors.all() } : { ok: true, value: result, warnings: [] };
}
