/**
 * Encrypts the private keys in a command before it is proposed. The state machine never decrypts them, so it remains a
 * pure function of the log.
 */
import { type ErrorDetail, FlotillaError } from '@flotilla/shared';
import { KEPT_KEY } from '@flotilla/shared/schema';
import type { Draft } from '../host/cluster-host.ts';
import type { ControlSettings } from '../ports.ts';
import { isSealed, Keyring } from './keyring.ts';

const PRIVATE_KEY = /-----BEGIN ([A-Z]+ )?PRIVATE KEY-----/;

export interface Sealing {
  readonly keyring: Keyring;
  /**
   * Forbids storing keys unencrypted. Set if nodes authenticate with TLS, in which case there may be no cluster secret
   * to derive a key from.
   */
  readonly required: boolean;
}

export function sealingOf(settings: ControlSettings): Sealing {
  const { keys = [], clusterSecret, clusterName, raftTls } = settings;
  const keyring = new Keyring({ keys, clusterSecret, clusterName });
  return { keyring, required: raftTls !== null };
}

/** Throws INVALID_CONFIG if a private key cannot be encrypted, or was encrypted with a key that this node lacks. */
export function sealDraft(sealing: Sealing, draft: Draft): Draft {
  const errors: ErrorDetail[] = [];
  const sealed = sealAny(sealing, draft, errors);
  if (errors.length === 0 && sealing.keyring.currentId !== null) findStrayKeys(contentOf(sealed), '', errors);
  if (errors.length > 0)
    throw new FlotillaError('INVALID_CONFIG', 'a private key cannot be stored', { details: errors });
  return sealed;
}

const contentOf = (draft: Draft): unknown => {
  if (draft.type === 'config.replace') return draft.document;
  if (draft.type === 'resource.put') return draft.value;
  return draft.type === 'resource.patch' ? draft.patch : null;
};

/**
 * Finds private keys in the wrong field, for example a key swapped with its certificate. They must be rejected before
 * the proposal, because the log would retain them unencrypted even if the command fails.
 */
export function findStrayKeys(value: unknown, path: string, errors: ErrorDetail[]): void {
  if (typeof value === 'string') {
    if (PRIVATE_KEY.test(value) && !isSealed(value))
      errors.push({ path, message: 'contains a private key; put it in keyPem' });
  } else if (Array.isArray(value)) {
    for (const [at, item] of value.entries()) findStrayKeys(item, `${path}[${at}]`, errors);
  } else if (isObject(value)) {
    for (const [name, item] of Object.entries(value)) {
      const isKey = PRIVATE_KEY.test(name);
      if (isKey) errors.push({ path, message: 'has a private key as a field name' });
      findStrayKeys(item, isKey ? path : `${path}${path === '' ? '' : '.'}${name}`, errors);
    }
  }
}

function sealAny(sealing: Sealing, draft: Draft, errors: ErrorDetail[]): Draft {
  if (draft.type === 'config.replace') {
    const { document } = draft;
    const list: unknown = isObject(document) ? document['certificates'] : undefined;
    if (!isObject(document) || !Array.isArray(list)) return draft;
    const certificates = list.map((item: unknown, at) =>
      sealOne(sealing, item, {
        name: isObject(item) ? item['name'] : null,
        path: `certificates[${at}].keyPem`,
        errors,
      }),
    );
    return { ...draft, document: { ...document, certificates } };
  }
  if (draft.type === 'resource.put' && draft.kind === 'certificate')
    return { ...draft, value: sealOne(sealing, draft.value, { name: draft.name, path: 'keyPem', errors }) };
  if (draft.type === 'resource.patch' && draft.kind === 'certificate')
    return { ...draft, patch: sealOne(sealing, draft.patch, { name: draft.name, path: 'keyPem', errors }) };
  return draft;
}

interface KeyContext {
  readonly name: unknown;
  readonly path: string;
  readonly errors: ErrorDetail[];
}

/** Encrypts a certificate's key. Any other value is returned unchanged and left to configuration validation. */
function sealOne({ keyring, required }: Sealing, value: unknown, { name, path, errors }: KeyContext): unknown {
  if (!isObject(value) || typeof name !== 'string') return value;
  const { keyPem } = value;
  if (typeof keyPem !== 'string' || keyPem === KEPT_KEY || !PRIVATE_KEY.test(keyPem)) return value;
  // A key from a backup may already be sealed. Decrypt it so that it is re-encrypted with the newest key.
  const opened = keyring.open(name, keyPem);
  if (!opened.ok) {
    errors.push({ path, message: opened.reason });
    return value;
  }
  if (keyring.currentId === null && required && !isSealed(keyPem)) {
    errors.push({
      path,
      message: 'would be stored in plain text; set the same FLOTILLA_KEY_FILE on every node (flotilla certs key)',
    });
    return value;
  }
  return { ...value, keyPem: keyring.seal(name, opened.text) };
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
