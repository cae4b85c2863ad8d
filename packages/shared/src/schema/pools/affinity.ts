/** Schema of a pool's sticky sessions. */
import Type from 'typebox';
import { closed, oneOf, orNull, since, sparse, widened, withDefault } from '../language/build.ts';
import { PIN_TTL_MAX_MS, TEXT_MAX_CHARS } from '../limits.ts';

export const TTL_MIN_MS = 1_000;
/** The default in the log, and in a user's file for all types but `cookie`: see `changed-defaults.ts`. */
export const TTL_DEFAULT_MS = 3_600_000;

/**
 * Cookie attributes for `type: cookie`. The path and domain are inserted into a header unescaped, so their patterns are
 * strict.
 */
const AffinityCookieSchema = closed(
  {
    sameSite: withDefault(
      oneOf(
        ['lax', 'strict', 'none', 'auto', 'unset'],
        'The SameSite attribute. With `none`, browsers also send the cookie with cross-site requests, such as the POST of a single sign-on. `unset` leaves the attribute out. `auto` is `none` if the cookie is Secure, and `unset` otherwise.',
        { auto: 12, unset: 12 },
      ),
      // The default of a user's file is `auto`: see `changed-defaults.ts`.
      'lax',
    ),
    secure: withDefault(
      oneOf(
        ['auto', 'always', 'never'],
        'When to set the Secure attribute. `auto` sets it if the client uses TLS to connect to Flotilla or to a trusted proxy.',
      ),
      'auto',
    ),
    domain: orNull(
      Type.String({
        pattern: '^\\.?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$',
        maxLength: 253,
        description:
          'The Domain attribute, which extends the cookie to subdomains. If null, the cookie applies only to the host of the request.',
      }),
    ),
    path: withDefault(
      Type.String({
        pattern: '^/[!-:<-~]*$',
        maxLength: TEXT_MAX_CHARS,
        description: 'The Path attribute. Requests for other paths do not carry the cookie and start new sessions.',
      }),
      '/',
    ),
    httpOnly: withDefault(
      Type.Boolean({ description: 'If true, scripts in the browser cannot read the cookie.' }),
      true,
    ),
  },
  'The attributes of the cookie that Flotilla sets for type `cookie`.',
);

const ttlMs = (minimum: number) =>
  Type.Integer({
    minimum,
    maximum: PIN_TTL_MAX_MS,
    description:
      'How long an idle client keeps its backend, at most. The default for `cookie` is 0: the cookie lasts until the browser ends its session. The other types need at least 1s, and have the default 1h. Not each request renews the session, so an idle one can expire after half of this time with `cookie`, and after three quarters with the other types.',
  });

export const AffinitySchema = closed(
  {
    type: oneOf(
      ['cookie', 'source-ip', 'header', 'cookie-learn', 'header-learn'],
      'How sessions are identified. `cookie` uses a signed cookie that Flotilla sets. The other types store sessions in the cluster; `cookie-learn` uses a cookie that the application sets, and `header-learn` a response header that clients return. The tag that `header-learn` adds does not expire, and is not added to bodies or URLs. Changing the type ends its sessions.',
      { 'header-learn': 9 },
    ),
    name: withDefault(
      Type.String({
        maxLength: 128,
        description:
          'The name of the cookie or header. It is required for `header`, `cookie-learn` and `header-learn`, and by default, `cookie` sets both FLOTILLA and FLOTILLA_POOL, with the name of the pool.',
      }),
      '',
    ),
    ttlMs: withDefault(widened(12, ttlMs(0), ttlMs(TTL_MIN_MS)), TTL_DEFAULT_MS),
    strict: withDefault(
      Type.Boolean({
        description:
          'If true, a request gets a 503 response instead of another backend when the backend of its session is unavailable.',
      }),
      false,
    ),
    cookie: since(4, withDefault(AffinityCookieSchema, {})),
    scopes: sparse(
      8,
      Type.Array(Type.String({ pattern: '^[A-Za-z0-9._-]+$', maxLength: 128 }), {
        maxItems: 16,
        description:
          "For `cookie`: names under which pools with the same backend IDs share sessions. New cookies are signed for the first. Those for any of them, or for the pool's name, are accepted.",
      }),
    ),
  },
  'Sticky sessions, which send the requests of a client to the same backend.',
);
