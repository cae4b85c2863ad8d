/** Parses verification keys, and selects those that can have signed a token. Errors never quote the keys. */
import { createPublicKey, createSecretKey, type KeyObject } from 'node:crypto';

/** Further keys are ignored. Rejecting the set would keep the previous one in use, with its withdrawn keys. */
const KEYS_MAX_COUNT = 256;
/** Bounds the work for a token that names no key. */
const CANDIDATES_MAX_COUNT = 8;
/** RFC 7518 §3.2 and §3.3. */
const HMAC_KEY_MIN_BYTES = 32;
const RSA_MODULUS_MIN_BITS = 2_048;
const PEM_BLOCK = /-----BEGIN (PUBLIC KEY|RSA PUBLIC KEY|CERTIFICATE)-----[^-]+-----END \1-----/g;
const ALGORITHMS_BY_TYPE: Readonly<Record<string, readonly string[]>> = {
  secret: ['HS256', 'HS384', 'HS512'],
  rsa: ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  prime256v1: ['ES256'],
  secp384r1: ['ES384'],
  secp521r1: ['ES512'],
  ed25519: ['EdDSA', 'Ed25519'],
};

export interface Key {
  readonly id: unknown;
  readonly algorithms: readonly string[];
  readonly material: KeyObject;
}

export interface KeySet {
  /** The text that the keys were parsed from, to detect changes. */
  readonly source: string;
  readonly keys: readonly Key[];
}

type Jwk = Readonly<Record<string, unknown>>;

/** The configured algorithms decide whether the text is an HMAC key, so that a public key is never taken for one. */
export function parseSecretKeys(source: string, isHmac: boolean): KeySet {
  const set = parseAnyFormat(source, isHmac);
  if (set.keys.length > 0) return set;
  throw new Error(
    isHmac
      ? `there is no HMAC key of at least ${HMAC_KEY_MIN_BYTES} bytes`
      : `there is no public signature key (RSA needs ${RSA_MODULUS_MIN_BITS} bits); for an HMAC key, set algorithms`,
  );
}

function parseAnyFormat(source: string, isHmac: boolean): KeySet {
  if (source.trimStart().startsWith('{')) return parseJwks(source, isHmac);
  if (isHmac) {
    if (source.includes('-----BEGIN')) throw new Error('a PEM key cannot be used with HMAC algorithms');
    return keySet(source, [() => keyOf(createSecretKey(Buffer.from(source)))]);
  }
  const blocks = source.match(PEM_BLOCK) ?? [];
  return keySet(
    source,
    blocks.map((block) => () => keyOf(createPublicKey(block))),
  );
}

/** The result can be empty: a provider withdraws its last key in that way. */
export function parseJwks(source: string, isHmac: boolean): KeySet {
  let jwks: unknown;
  try {
    jwks = (JSON.parse(source) as Jwk)['keys'];
  } catch {
    // The parser's message would quote the text.
    throw new Error('the key set is not valid JSON');
  }
  // Go encodes a list without items as null.
  if (jwks === null) jwks = [];
  if (!Array.isArray(jwks)) throw new Error('the key set has no "keys" list');
  return keySet(
    source,
    jwks.map((jwk: Jwk) => () => importJwk(jwk, isHmac)),
  );
}

export function candidateKeys({ keys }: KeySet, algorithm: string, id: unknown): Key[] {
  const suitable = keys.filter(({ algorithms }) => algorithms.includes(algorithm));
  const named = id === undefined ? suitable : suitable.filter((key) => key.id === id || key.id === undefined);
  return named.slice(0, CANDIDATES_MAX_COUNT);
}

function keySet(source: string, importers: readonly (() => Key | null)[]): KeySet {
  const keys = importers.slice(0, KEYS_MAX_COUNT).flatMap((importKey) => {
    try {
      return importKey() ?? [];
    } catch {
      // Keys that are not understood must not disable the others (RFC 7517 §5).
      return [];
    }
  });
  return { source, keys };
}

function importJwk(jwk: Jwk, isHmac: boolean): Key | null {
  const { kty, k, kid, alg, use = 'sig', key_ops: operations } = jwk;
  if (use !== 'sig' || (Array.isArray(operations) && !operations.includes('verify'))) return null;
  if (isHmac !== (kty === 'oct')) return null;
  const material = isHmac ? createSecretKey(k as string, 'base64url') : createPublicKey({ key: jwk, format: 'jwk' });
  return keyOf(material, kid, alg);
}

function keyOf(material: KeyObject, id?: unknown, algorithm?: unknown): Key | null {
  const { namedCurve, modulusLength = Infinity } = material.asymmetricKeyDetails ?? {};
  if (modulusLength < RSA_MODULUS_MIN_BITS || (material.symmetricKeySize ?? Infinity) < HMAC_KEY_MIN_BYTES) return null;
  const possible = ALGORITHMS_BY_TYPE[namedCurve ?? material.asymmetricKeyType ?? 'secret'] ?? [];
  const algorithms = possible.filter((name) => algorithm === undefined || name === algorithm);
  return algorithms.length === 0 ? null : { id, algorithms, material };
}
