/** Converts between documents and complete configurations, which can be compared and merged. */
import type { Config } from '@flotilla/shared';
import { compact, ConfigSchema, KEPT_KEY, NEWEST_LEVEL, validateConfig } from '@flotilla/shared/schema';

/** Placeholder for a private key or secret that only the cluster has. */
const KEY_PLACEHOLDER = '-----BEGIN KEPT PRIVATE KEY-----';

/** Returns the configuration with defaults filled in, or null if it is malformed. It may refer to what only apps have. */
export function normalize(document: unknown): Config | null {
  const validated = validateConfig(document, { get: () => KEY_PLACEHOLDER }, NEWEST_LEVEL, { checksRelations: false });
  return document !== null && validated.ok ? validated.config : null;
}

/** Converts a configuration back to a document. Omits unused fields that a lower feature level would reject. */
export function toDocument(config: Config): object {
  const certificates = config.certificates.map((certificate) =>
    certificate.keyPem === KEY_PLACEHOLDER ? { ...certificate, keyPem: KEPT_KEY } : certificate,
  );
  const secrets = config.secrets.map(({ name, value }) => ({
    name,
    value: value === KEY_PLACEHOLDER ? KEPT_KEY : value,
  }));
  return compact(ConfigSchema, { ...config, certificates, secrets });
}
