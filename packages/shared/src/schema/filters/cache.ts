/** Schema of the `cache` filter. */
import Type from 'typebox';
import { LEVEL_OF } from '../../feature-levels.ts';
import { SINCE } from '../../traversal.ts';
import { orNull, sparse, withDefault } from '../language/build.ts';
import { durationMs } from '../language/fields.ts';
import { defineFilter, filterSchema } from './define.ts';

const COOKIE_NAME_PATTERN = "^([!#$%&'+.^_`|~0-9A-Za-z-]+\\*?|\\*)$";
const PARAMETER_NAME_PATTERN = '^([\\w.~%:@$!+,\\[\\]-]+\\*?|\\*)$';

const schema = filterSchema('cache', 'Stores the responses that anonymous visitors get, if the backend allows that.', {
  lifetimeMs: withDefault(
    durationMs(
      0,
      'The lifetime of a response with status 200, 301 or 308 that states none. It does not make the response one for visitors with cookies or credentials.',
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
          'Cookies that mean nothing to the backend, such as those of analytics. A visitor without other cookies is anonymous. They are removed from a request that can fill the cache.',
      },
    ),
  ),
  ignoreQuery: sparse(
    12,
    Type.Array(
      Type.String({
        pattern: PARAMETER_NAME_PATTERN,
        maxLength: 256,
        description: 'The name of a parameter as it stands in the URL, or its beginning and `*`.',
      }),
      {
        maxItems: 64,
        description:
          'Query parameters that do not change a page, such as `utm_*`. URLs that differ only in them share one page. They are removed from a request that can fill the cache.',
      },
    ),
  ),
  trustBackend: sparse(
    11,
    Type.Boolean({
      description:
        'Follows RFC 9111: stores and shares whatever the headers of a response allow, with any status and despite cookies or credentials. Next.js allows that for protected pages.',
    }),
  ),
});

export const cache = defineFilter({ schema: { ...schema, [SINCE]: LEVEL_OF.cache } as typeof schema });
