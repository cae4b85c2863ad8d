/**
 * Finds private keys in the wrong field, for example a key swapped with its certificate. Every viewer could read them
 * there, and the log would retain them unencrypted even if the command fails.
 */
import { isSealed } from '../../secrets/keyring.ts';
import { PRIVATE_KEY } from '../../secrets/seal-draft.ts';
import type { RejectedValue } from './rejected-value.ts';

export function* strayKeys(value: unknown, path = ''): Generator<RejectedValue> {
  if (typeof value === 'string') {
    if (PRIVATE_KEY.test(value) && !isSealed(value))
      yield { path, message: 'contains a private key; put it in keyPem', text: value };
  } else if (Array.isArray(value)) {
    for (const [at, item] of value.entries()) yield* strayKeys(item, `${path}[${at}]`);
  } else if (typeof value === 'object' && value !== null) {
    for (const [name, item] of Object.entries(value)) {
      const isKey = PRIVATE_KEY.test(name);
      if (isKey) yield { path, message: 'has a private key as a field name', text: name };
      yield* strayKeys(item, isKey ? path : `${path}${path === '' ? '' : '.'}${name}`);
    }
  }
}
