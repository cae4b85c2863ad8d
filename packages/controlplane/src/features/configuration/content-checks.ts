/**
 * The checks of a document or resource that the state machine cannot make, because its results are frozen and must not
 * depend on the version of a library. They accept unvalidated input, and need no cluster. The API, the initial
 * configuration, providers and `flotilla validate` all use this list.
 */
import { type ErrorDetail, FlotillaError, isObject } from '@flotilla/shared';
import { ERRORS_MAX_COUNT } from '@flotilla/shared/schema';
import { bgpPasswords } from './bgp-checks.ts';
import { controlCharacters } from './control-characters.ts';
import { invalidExpressions } from './expressions.ts';
import type { RejectedValue } from './rejected-value.ts';
import { unknownMutedCodes } from './muted-codes.ts';
import { strayKeys } from './stray-keys.ts';

/** A document, or a resource or merge patch of the given kind. */
export interface Content {
  readonly kind: string;
  readonly value: unknown;
}

const CHECKS: readonly { readonly summary: string; readonly find: (value: unknown) => Iterable<RejectedValue> }[] = [
  // This comes first, because the errors of the other checks may quote a value.
  { summary: 'a private key cannot be stored', find: strayKeys },
  { summary: 'a BGP password cannot be stored', find: bgpPasswords },
  { summary: 'some values contain control characters', find: controlCharacters },
  { summary: 'some regular expressions are invalid', find: invalidExpressions },
  { summary: 'some muted problems are unknown', find: unknownMutedCodes },
];

/** Returns the errors of all checks. A value is reported only once. */
export function findContentErrors(content: Content): ErrorDetail[] {
  const value = publicPart(content);
  const errors = new Map<string, ErrorDetail>();
  for (const { find } of CHECKS)
    for (const error of detailsOf(find(value))) if (!errors.has(error.path)) errors.set(error.path, error);
  return [...errors.values()];
}

/**
 * Throws INVALID_CONFIG with the errors of the first check that fails. Values that the stored document already has may
 * stay, so that what an older version accepted does not block other changes.
 */
export function refuseContentErrors(content: Content, readStored: () => unknown): void {
  const value = publicPart(content);
  for (const { summary, find } of CHECKS) {
    let stored: ReadonlySet<string> | undefined;
    const isNew = ({ text }: RejectedValue): boolean => {
      stored ??= new Set(Array.from(find(publicPart({ kind: 'document', value: readStored() })), (old) => old.text));
      return !stored.has(text);
    };
    const details = detailsOf(Iterator.from(find(value)).filter(isNew));
    if (details.length > 0) throw new FlotillaError('INVALID_CONFIG', summary, { details });
  }
}

function detailsOf(findings: Iterable<RejectedValue>): ErrorDetail[] {
  return Array.from(Iterator.from(findings).take(ERRORS_MAX_COUNT), ({ path, message }) => ({ path, message }));
}

/** Leaves out the fields that are encrypted, which may contain any text. */
function publicPart({ kind, value }: Content): unknown {
  if (kind === 'secret') return null;
  if (kind === 'certificate') return withoutKey(value);
  if (kind !== 'document' || !isObject(value)) return value;
  const { certificates } = value;
  return {
    ...value,
    secrets: null,
    certificates: Array.isArray(certificates) ? certificates.map(withoutKey) : certificates,
  };
}

function withoutKey(item: unknown): unknown {
  return isObject(item) && typeof item['keyPem'] === 'string' ? { ...item, keyPem: '' } : item;
}
