/** Schema of the `cache` filter. */
import Type from 'typebox';
import { LEVEL_OF } from '../../feature-levels.ts';
import { SINCE } from '../../traversal.ts';
import { orNull, sparse, withDefault } from '../language/build.ts';
import { durationMs } from '../language/fields.ts';
import { defineFilter, filterSchema } from './define.ts';

const COOKIE_NAME_PATTERN = "^([!#$%&'+.^_`|~0-9A-Za-z-]+\\*?|\\*)$";

const schema = filterSchema('cache', 'Stores the responses that anonymous visitors get, if the backend allows that.', {
  lifetimeMs: withDefault(
    durationMs(
      0,
      'The lifetime of a response with status 200, 301 or 308 that states none. It never applies to a request with cookies or credentials.',
    ),
    0,
  ),
  staleIfErrorMs: orNull(
    durationMs(
      0,
      'How long after its expiry a response is served while its pool is down or failing. If null, that is 10 minutes, and `s-maxage` rules it out.',
    ),
  ),
  ignoreCookies: sparse(
    11,
    Type.Array(
      Type.String({
        pattern: COOKIE_NAME_PATTERN,
        maxLength: 256,
        description: 'A cookie name, or its beginning and `*`.',
      }),
      {
        maxItems: 64,
        description:
          'Cookies that mean nothing to the backend, such as those of analytics. They are not forwarded, so a visitor without other cookies is anonymous.',
      },
    ),
  ),
  trustBackend: sparse(
    11,
    Type.Boolean({
      description:
        'Also stores responses to requests with cookies or credentials, and those that set a cookie, if their headers allow it. Next.js allows that for protected pages.',
    }),
  ),
});

export const cache = defineFilter({ schema: { ...schema, [SINCE]: LEVEL_OF.cache } as typeof schema });
