/** Schema of the `jwt` filter. */
import Type from 'typebox';
import { id, oneOf, orNull, sparse, token, withDefault } from '../language/build.ts';
import { text } from '../language/fields.ts';
import { CONDITION_ITEMS_MAX_COUNT } from '../limits.ts';
import { defineFilter, filterSchema } from './define.ts';
import { checkClaimHeaders, checkUrl, CLAIM_FIELDS } from './jwt-claims.ts';

const CLOCK_TOLERANCE_MAX_MS = 600_000;
const PUBLIC_KEY_ALGORITHMS = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
  'Ed25519',
] as const;
const ALGORITHMS = [...PUBLIC_KEY_ALGORITHMS, 'HS256', 'HS384', 'HS512'] as const;

export const jwt = defineFilter({
  schema: filterSchema('jwt', 'Requires a valid JSON Web Token.', {
    jwksUrl: orNull(text('The URL of the JSON Web Key Set. Set either this or `keySecret`.')),
    keySecret: orNull(id('The secret with the keys: a JSON Web Key Set, PEM public keys, or an HMAC key.')),
    issuer: orNull(text('The required value of the `iss` claim. `jwksUrl` needs this or `anyIssuer`.')),
    anyIssuer: sparse(12, Type.Boolean({ description: 'Confirms that tokens of any issuer are accepted.' })),
    audiences: withDefault(
      Type.Array(text('An audience.'), {
        maxItems: CONDITION_ITEMS_MAX_COUNT,
        description: 'The `aud` claim must contain one of these values. `jwksUrl` needs these or `anyAudience`.',
      }),
      [],
    ),
    anyAudience: sparse(12, Type.Boolean({ description: 'Confirms that tokens for any application are accepted.' })),
    algorithms: withDefault(
      Type.Array(oneOf(ALGORITHMS, 'A signature algorithm.'), {
        minItems: 1,
        maxItems: ALGORITHMS.length,
        description: 'The accepted algorithms. HMAC and public key algorithms cannot be combined.',
      }),
      PUBLIC_KEY_ALGORITHMS,
    ),
    clockToleranceMs: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: CLOCK_TOLERANCE_MAX_MS,
        description: 'The allowed clock difference for the `exp` and `nbf` claims.',
      }),
      30_000,
    ),
    requireExpiry: withDefault(Type.Boolean({ description: 'Rejects tokens without an `exp` claim.' }), true),
    cookie: orNull(token('A cookie that holds the token if the request has no `Authorization: Bearer` header.')),
    forwardToken: withDefault(Type.Boolean({ description: 'Whether the backend receives the token.' }), true),
    ...CLAIM_FIELDS,
  }),
  secrets: ['keySecret'],
  check(config, path, { errors }) {
    const { jwksUrl, keySecret, algorithms, claimHeaders, allowHttp } = config;
    if ((jwksUrl === null) === (keySecret === null)) errors.add(path, 'needs exactly one of jwksUrl and keySecret');
    if (config.anyIssuer === true && config.issuer !== null)
      errors.add(`${path}.anyIssuer`, 'contradicts issuer; remove one of them');
    if (config.anyAudience === true && config.audiences.length > 0)
      errors.add(`${path}.anyAudience`, 'contradicts audiences; remove one of them');
    checkClaimHeaders(claimHeaders, path, errors);
    const hmacCount = algorithms.filter((algorithm) => algorithm.startsWith('HS')).length;
    // A public key that is used as an HMAC key lets every client sign tokens (RFC 8725 §2.1).
    if (hmacCount > 0 && hmacCount < algorithms.length)
      errors.add(`${path}.algorithms`, 'cannot combine HMAC with public key algorithms');
    if (jwksUrl === null) return;
    checkUrl(jwksUrl, `${path}.jwksUrl`, allowHttp, errors);
    if (hmacCount > 0) errors.add(`${path}.algorithms`, 'HMAC needs keySecret, because the keys at a URL are public');
  },
});
