/**
 * A configuration document checked without a cluster, by the rules by which a node takes it, for `flotilla validate`. What only a
 * cluster can know is not guessed but listed.
 */
import { type CertificateConfig, type ErrorDetail, FlotillaError, rewordMessage } from '@flotilla/shared';
import { checkCertificates } from '@flotilla/shared/runtime';
import { findDnsErrors, KEPT_KEY, validateConfig } from '@flotilla/shared/schema';
import { parseYaml } from '@flotilla/shared/yaml';
import { findControlCharacters } from './control-characters.ts';
import { isSealed } from '../../secrets/keyring.ts';
import { findStrayKeys } from '../../secrets/seal-draft.ts';
import { RELEASED_LEVEL } from '../../state-machine/index.ts';

export interface DocumentCheck {
  /** Allowed, but worth a look. */
  readonly warnings: readonly ErrorDetail[];
  /** What depends on the cluster: where, and the question that is open. */
  readonly notChecked: readonly ErrorDetail[];
}

const KEPT_STAND_IN = '-----BEGIN KEPT PRIVATE KEY-----';
/** Stands for the members in generated DNS names. */
const TYPICAL_NODE_ID = 'n1';

/** `text`: YAML or JSON. Throws INVALID_CONFIG with all that is wrong. */
export function checkDocument(text: string): DocumentCheck {
  const document = parse(text);
  const keys = keptKeys(document);
  const validated = validateConfig(document, keys);
  refuse([...(validated.ok ? [] : validated.errors), ...findControlCharacters(document)]);
  // Never both: whoever has faults was refused.
  if (!validated.ok) return { warnings: [], notChecked: [] };
  refuse(findDnsErrors(validated.config, [TYPICAL_NODE_ID]));
  const { certificates, listeners } = validated.config;
  const readable = certificates.map((one) => (isElsewhere(one) ? { ...one, keyPem: '' } : one));
  const findings = checkCertificates(readable, Date.now());
  refuse(findings.errors);
  const strayKeys: ErrorDetail[] = [];
  const withoutKeys = certificates.map((one) => ({ ...one, keyPem: '' }));
  findStrayKeys({ ...validated.config, certificates: withoutKeys }, '', strayKeys);
  const ports = { path: 'listeners', message: 'whether every node can open the ports' };
  return {
    warnings: [...validated.warnings.map(rewordMessage), ...findings.warnings, ...strayKeys],
    notChecked: [
      ...(listeners.length === 0 ? [] : [ports]),
      ...certificates.flatMap((one, at) => openQuestion(one, `certificates[${at}].keyPem`)),
      ...laterFields(document, keys),
    ],
  };
}

function parse(text: string): unknown {
  let document: unknown;
  try {
    document = parseYaml(text);
  } catch (error) {
    if (error instanceof FlotillaError) refuse([{ path: '', message: error.message }]);
    throw error;
  }
  // As an empty object it would be valid, and would delete everything.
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

/** Keys that stay as they are in the cluster: something that looks like one stands for each. */
function keptKeys(document: unknown): ReadonlyMap<string, string> {
  const { certificates } = (document ?? {}) as { readonly certificates?: unknown };
  const list: readonly unknown[] = Array.isArray(certificates) ? certificates : [];
  const kept = list.flatMap((one) => {
    const { name, keyPem } = (one ?? {}) as Readonly<Record<string, unknown>>;
    return typeof name === 'string' && keyPem === KEPT_KEY ? [[name, KEPT_STAND_IN] as const] : [];
  });
  return new Map(kept);
}

/** Its private key is in the cluster, or only the cluster can read it. */
const isElsewhere = ({ keyPem }: CertificateConfig): boolean => keyPem === KEPT_STAND_IN || isSealed(keyPem);

function openQuestion({ name, keyPem }: CertificateConfig, path: string): ErrorDetail[] {
  if (keyPem === KEPT_STAND_IN) return [{ path, message: `whether the cluster has the key of certificate "${name}"` }];
  return isSealed(keyPem) ? [{ path, message: 'whether the nodes can decrypt it' }] : [];
}

/** What members of an older version refuse, in one line: a document with all defaults has every field that came later. */
function laterFields(document: unknown, keys: ReadonlyMap<string, string>): ErrorDetail[] {
  const before = validateConfig(document, keys, RELEASED_LEVEL);
  const [first, ...others] = before.ok ? [] : before.errors;
  if (first === undefined) return [];
  const fields = others.length === 0 ? 'this field' : 'this and other new fields';
  return [{ path: first.path, message: `whether all members run a version that supports ${fields}` }];
}
