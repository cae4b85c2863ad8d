/** Verifies tokens, and caches the results for valid ones. */
import { hash } from 'node:crypto';
import { BoundedMap, type FilterConfigOf, type FilterServices, type HeaderField } from '@flotilla/shared';
import type * as Jose from 'jose';
import { checkClaims, claimFields, claimsOfToken, type ClaimsResult } from './claims.ts';
import type { KeySource } from './key-source.ts';
import { candidateKeys, type KeySet } from './keys.ts';

const CACHE_MAX_BYTES = 4_194_304;
/** The approximate size of a cache entry and of each of its headers, without the text. */
const ENTRY_BYTES = 256;
const FIELD_BYTES = 96;
/** Signatures are verified in the thread pool, whose queue has no limit of its own. */
const PENDING_MAX_COUNT = 2_048;

export type Outcome =
  | {
      readonly kind: 'valid';
      readonly access: ClaimsResult;
      readonly fields: HeaderField[];
      readonly expiresMs: number;
    }
  /** `description` is a fixed text for the client. */
  | { readonly kind: 'invalid'; readonly description: string }
  | { readonly kind: 'unavailable' | 'overloaded' };

type Valid = Extract<Outcome, { kind: 'valid' }>;

const invalid = (description: string): Outcome => ({ kind: 'invalid', description });
const MALFORMED = invalid('the token is malformed');
const UNKNOWN_KEY = invalid('the token is not signed by a known key');
const BAD_SIGNATURE = invalid('the signature is invalid');

let library: typeof Jose | null = null;

export class Verifier {
  readonly #config: FilterConfigOf<'jwt'>;
  readonly #services: FilterServices;
  readonly #source: KeySource;
  readonly #options: Jose.JWTVerifyOptions;
  /** A new key set starts with an empty cache, and a verification that is still running cannot add to it. */
  readonly #caches = new WeakMap<KeySet, BoundedMap<Valid>>();
  #pendingCount = 0;

  constructor(config: FilterConfigOf<'jwt'>, services: FilterServices, source: KeySource) {
    this.#config = config;
    this.#services = services;
    this.#source = source;
    this.#options = {
      algorithms: [...config.algorithms],
      clockTolerance: config.clockToleranceMs / 1_000,
      requiredClaims: config.requireExpiry ? ['exp'] : [],
      ...(config.issuer !== null && { issuer: config.issuer }),
      ...(config.audiences.length > 0 && { audience: [...config.audiences] }),
    };
  }

  /** Returns a cached outcome synchronously. */
  verify(token: string): Outcome | Promise<Outcome> {
    const keys = this.#source.current();
    const cached = keys === null ? undefined : this.#caches.get(keys)?.get(cacheKey(token));
    if (cached === undefined || Date.now() >= cached.expiresMs) return this.#verifyUncached(token, keys);
    this.#services.count('cached');
    return cached;
  }

  async #verifyUncached(token: string, known: KeySet | null): Promise<Outcome> {
    const jose = (library ??= await import('jose'));
    let header: Jose.ProtectedHeaderParameters;
    try {
      header = jose.decodeProtectedHeader(token);
    } catch {
      return MALFORMED;
    }
    if (!this.#options.algorithms?.includes(header.alg ?? '')) return invalid('the algorithm is not allowed');
    let outcome = known === null ? UNKNOWN_KEY : await this.#verifyWith(jose, known, token, header);
    if (outcome !== UNKNOWN_KEY && outcome !== BAD_SIGNATURE) return outcome;
    // A bad signature can also mean a rotation, because some providers reuse the ID of a key.
    const { keys, isCurrent } = await this.#source.reload();
    if (keys !== null && keys !== known) outcome = await this.#verifyWith(jose, keys, token, header);
    return outcome === UNKNOWN_KEY && !isCurrent ? { kind: 'unavailable' } : outcome;
  }

  async #verifyWith(
    jose: typeof Jose,
    keys: KeySet,
    token: string,
    { alg = '', kid }: Jose.ProtectedHeaderParameters,
  ): Promise<Outcome> {
    if (this.#pendingCount >= PENDING_MAX_COUNT) return { kind: 'overloaded' };
    let outcome = UNKNOWN_KEY;
    for (const { id, material } of candidateKeys(keys, alg, kid)) {
      this.#pendingCount++;
      try {
        const { payload } = await jose.jwtVerify(token, material, this.#options);
        return this.#accept(keys, token, payload);
      } catch (error) {
        if (!(error instanceof jose.errors.JWSSignatureVerificationFailed)) return rejection(jose, error);
        if (kid !== undefined && id === kid) outcome = BAD_SIGNATURE;
      } finally {
        this.#pendingCount--;
      }
    }
    return outcome;
  }

  #accept(keys: KeySet, token: string, { exp }: Jose.JWTPayload): Valid {
    const claims = claimsOfToken(token);
    const fields = claimFields(this.#config, claims);
    const access = checkClaims(this.#config, claims, this.#services);
    const valid: Valid = { kind: 'valid', access, fields, expiresMs: (exp ?? Infinity) * 1_000 };
    const cache = this.#caches.get(keys) ?? new BoundedMap<Valid>(CACHE_MAX_BYTES);
    this.#caches.set(keys, cache);
    const bytes = fields.reduce((sum, [, value]) => sum + FIELD_BYTES + value.length, ENTRY_BYTES);
    cache.set(cacheKey(token), valid, bytes);
    this.#services.count('verified');
    return valid;
  }
}

/** The token itself is a slice of the request's header block, and would keep all of it in memory. */
const cacheKey = (token: string): string => hash('sha256', token, 'base64');

/** The library's errors contain the claims, so they are neither logged nor sent. */
function rejection({ errors }: typeof Jose, error: unknown): Outcome {
  if (error instanceof errors.JWTExpired) return invalid('the token has expired');
  if (!(error instanceof errors.JWTClaimValidationFailed)) return MALFORMED;
  return invalid(`the ${error.claim} claim is ${error.reason === 'missing' ? 'missing' : 'not accepted'}`);
}
