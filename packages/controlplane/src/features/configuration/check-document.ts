/**
 * Validates a configuration offline for `flotilla validate`, with the same rules that a node applies. Checks that need
 * a cluster are listed as not checked.
 */
import {
  type CertificateConfig,
  type ErrorDetail,
  FLOOR,
  FlotillaError,
  rewordMessage,
  type SecretConfig,
} from '@flotilla/shared';
import {
  type AccessDocument,
  accessView,
  checkCertificates,
  documentWarnings,
  openedPaths,
  urlOf,
} from '@flotilla/shared/runtime';
import {
  addedLogins,
  documentWithCurrentDefaults,
  findDnsErrors,
  findMistakes,
  NEWEST_LEVEL,
  validateConfig,
} from '@flotilla/shared/schema';
import { parseYaml } from '@flotilla/shared/yaml';
import { ALL_KEPT, canonicalConfig, KEPT_PLACEHOLDER } from './canonical.ts';
import { isSealed } from '../../secrets/keyring.ts';
import { secretSizeError } from '../../secrets/seal-draft.ts';
import { findContentErrors } from './content-checks.ts';

export interface DocumentCheck {
  /** Settings that are valid but may be mistakes. */
  readonly warnings: readonly ErrorDetail[];
  /** The checks that were skipped because they need a cluster. */
  readonly notChecked: readonly ErrorDetail[];
}

/** A placeholder for member ids in generated DNS names. */
const TYPICAL_NODE_ID = 'n1';

/**
 * Validates YAML or JSON text, or a parsed document. Throws INVALID_CONFIG with the errors found. With `mayHaveApps`,
 * an HTTPS listener needs no certificate of its own.
 */
export function checkDocument(source: string | object, mayHaveApps = false): DocumentCheck {
  const given = canonicalConfig(typeof source === 'string' ? parse(source) : source);
  const document = documentWithCurrentDefaults(given, NEWEST_LEVEL);
  const strict = validateConfig(document, ALL_KEPT);
  const isOfApps = ({ message }: ErrorDetail): boolean => mayHaveApps && message === 'needs at least one certificate';
  const { ofApps = [], others = [] } = Object.groupBy(strict.ok ? [] : strict.errors, (error) =>
    isOfApps(error) ? 'ofApps' : 'others',
  );
  const validated = strict.ok ? strict : validateConfig(document, ALL_KEPT, NEWEST_LEVEL, { checksRelations: false });
  const errors = findContentErrors({ kind: 'document', value: document });
  // Validation would quote the value, which may be a password or a private key.
  const reported = new Set(errors.map(({ path }) => path));
  refuse([...others.filter(({ path }) => !reported.has(path)), ...errors, ...addedLogins(document, () => [])]);
  // Unreachable, because `refuse` has thrown. The check only narrows the type.
  if (!validated.ok) return { warnings: [], notChecked: [] };
  refuse(findDnsErrors(validated.config, [TYPICAL_NODE_ID]));
  const { certificates, listeners, secrets } = validated.config;
  refuse(secrets.flatMap(sizeErrors));
  const readable = certificates.map((certificate) =>
    needsCluster(certificate) ? { ...certificate, keyPem: '' } : certificate,
  );
  const findings = checkCertificates(readable, Date.now());
  refuse(findings.errors);
  const ofRoutes = documentWarnings(validated.config);
  const warned = new Set(ofRoutes.map(({ path }) => path));
  const ports = { path: 'listeners', message: 'whether every node can open the ports' };
  return {
    warnings: [
      ...validated.warnings.map(rewordMessage),
      ...ofRoutes,
      ...undeclaredOpenRoutes(validated.config).filter(({ path }) => !warned.has(path)),
      ...findings.warnings,
      ...findMistakes(validated.config, { readSecret }),
    ],
    notChecked: [
      ...(listeners.length === 0 ? [] : [ports]),
      ...ofApps.map(({ path }) => ({ path, message: 'whether an app has a certificate for this listener' })),
      ...certificates.flatMap((certificate, at) => skippedKeyCheck(certificate, `certificates[${at}].keyPem`)),
      ...secrets.flatMap(skippedSecretCheck),
      ...newerFields(given),
    ],
  };
}

/** Finds the routes that a new cluster would refuse, because they are open beside a protected route to the same backend. */
function undeclaredOpenRoutes(document: AccessDocument): ErrorDetail[] {
  const openings = openedPaths(accessView({ listeners: [], pools: [] }), accessView(document));
  return Array.from(openings, ({ open, closed, rule }) => ({
    path: `listeners[${document.listeners.indexOf(open.entrance.listener)}].routes[${open.entrance.at}]`,
    message: `serves ${urlOf(open)} without the ${rule.label} that protects the same backend at ${urlOf(closed)}; add that rule here too, or set public: true`,
  }));
}

function parse(text: string): unknown {
  let document: unknown;
  try {
    document = parseYaml(text);
  } catch (error) {
    if (error instanceof FlotillaError) refuse([{ path: '', message: error.message }]);
    throw error;
  }
  // Treating an empty file as an empty configuration would delete everything.
  if (document === null || document === undefined) refuse([{ path: '', message: 'is empty' }]);
  return document;
}

function refuse(details: readonly ErrorDetail[]): void {
  if (details.length === 0) return;
  const message = `the configuration has ${details.length} error${details.length === 1 ? '' : 's'}`;
  throw new FlotillaError('INVALID_CONFIG', message, {
    details: details.map(rewordMessage),
    hint: 'Correct the errors listed above.',
  });
}

/** Returns true if the private key is stored in the cluster or only the cluster can decrypt it. */
const needsCluster = ({ keyPem }: CertificateConfig): boolean => keyPem === KEPT_PLACEHOLDER || isSealed(keyPem);

const readSecret = ({ value }: SecretConfig): string | null =>
  value === KEPT_PLACEHOLDER || isSealed(value, 'secret') ? null : value;

function skippedKeyCheck({ name, keyPem }: CertificateConfig, path: string): ErrorDetail[] {
  if (keyPem === KEPT_PLACEHOLDER)
    return [{ path, message: `whether the cluster has the key of certificate "${name}"` }];
  return isSealed(keyPem) ? [{ path, message: 'whether the nodes can decrypt it' }] : [];
}

function sizeErrors({ value }: SecretConfig, at: number): ErrorDetail[] {
  const message = isSealed(value, 'secret') ? null : secretSizeError(value);
  return message === null ? [] : [{ path: `secrets[${at}].value`, message }];
}

function skippedSecretCheck({ name, value }: SecretConfig, at: number): ErrorDetail[] {
  const path = `secrets[${at}].value`;
  if (value === KEPT_PLACEHOLDER) return [{ path, message: `whether the cluster has secret "${name}"` }];
  return isSealed(value, 'secret') ? [{ path, message: 'whether the nodes can decrypt it' }] : [];
}

/**
 * Reports fields that members of the previous release would reject. There is at most one entry, because a document that spells out all
 * defaults has every newer field.
 */
function newerFields(document: unknown): ErrorDetail[] {
  const before = validateConfig(document, ALL_KEPT, FLOOR.level);
  const [first, ...others] = before.ok ? [] : before.errors;
  if (first === undefined) return [];
  const fields = others.length === 0 ? 'this field' : 'this and other new fields';
  return [{ path: first.path, message: `whether all members run a version that supports ${fields}` }];
}
