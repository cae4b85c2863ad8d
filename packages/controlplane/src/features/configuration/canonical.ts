/** Converts the lenient forms of a document or resource before anything else examines it. */
import { type ErrorDetail, FlotillaError, rewordMessage } from '@flotilla/shared';
import { ConfigSchema, ERRORS_MAX_COUNT, type KeptValues, validateConfig } from '@flotilla/shared/schema';
import { canonicalize } from '@flotilla/shared/yaml';
import type { TSchema } from 'typebox';

export const KEPT_PLACEHOLDER = '-----BEGIN KEPT PRIVATE KEY-----';
/** Assumes that every key and secret is stored in the cluster. */
export const ALL_KEPT: KeptValues = { get: () => KEPT_PLACEHOLDER };

export function invalidInput(subject: 'configuration' | 'app', errors: readonly ErrorDetail[]): FlotillaError {
  const message = `the ${subject} has ${errors.length} error${errors.length === 1 ? '' : 's'}`;
  return new FlotillaError('INVALID_CONFIG', message, {
    details: errors.slice(0, ERRORS_MAX_COUNT).map(rewordMessage),
  });
}

/** Throws INVALID_CONFIG if a value is refused. The error then also lists what validation would have found. */
export function canonicalConfig(document: unknown): unknown {
  const { value, errors } = canonicalize(ConfigSchema, document);
  if (errors.length === 0) return value;
  const refused = new Set(errors.map(({ path }) => path));
  const validated = validateConfig(value, ALL_KEPT);
  // Validation would quote a refused value, which may be a URL with a password.
  const others = validated.ok ? [] : validated.errors.filter(({ path }) => !refused.has(path));
  throw invalidInput('configuration', [...errors, ...others]);
}

/** See `canonicalize` for `usesTls`. */
export function canonicalResource<T>(schema: TSchema, body: T, usesTls: boolean): T {
  const { value, errors } = canonicalize(schema, body, { usesTls });
  if (errors.length > 0) throw new FlotillaError('INVALID_CONFIG', 'some values are not valid', { details: errors });
  return value as T;
}
