/** Schema of the `rate-limit` filter. */
import Type from 'typebox';
import { id, oneOf, orNull, withDefault } from '../language/build.ts';
import { durationMs } from '../language/fields.ts';
import { defineFilter, filterSchema } from './define.ts';

const REQUESTS_MAX_COUNT = 100_000_000;

const count = (description: string) => Type.Integer({ minimum: 1, maximum: REQUESTS_MAX_COUNT, description });
const prefixBits = (maximum: number, family: string) =>
  Type.Integer({ minimum: 0, maximum, description: `${family} clients in a network of this size share a budget.` });

export const rateLimit = defineFilter({
  schema: filterSchema(
    'rate-limit',
    'Limits the rate of requests for the whole cluster, and rejects the rest with 429.',
    {
      requests: count('The number of requests that all nodes together admit for one key in `perMs`.'),
      perMs: withDefault(
        durationMs(100, 'The time in which a key earns `requests`: `1m` makes it a limit per minute.'),
        1_000,
      ),
      burst: orNull(count('The number of requests that an idle key can save up. If null, it equals `requests`.')),
      key: withDefault(
        Type.String({
          pattern: "^(client-ip|route|header:[!#$%&'*+.^_`|~0-9A-Za-z-]{1,128})$",
          description:
            'What gets its own budget: each `client-ip`, each value of `header:NAME`, or the whole `route`. Requests without the header are limited by client address.',
        }),
        'client-ip',
      ),
      ipv4PrefixBits: withDefault(prefixBits(32, 'IPv4'), 32),
      ipv6PrefixBits: withDefault(prefixBits(128, 'IPv6'), 64),
      name: orNull(
        id('The name in the RateLimit headers. Filters with the same name, key and numbers share their budgets.'),
      ),
      mode: withDefault(
        oneOf(['enforce', 'count'], 'With `count`, requests over the limit are only counted in the metrics.'),
        'enforce',
      ),
      headers: withDefault(
        oneOf(['all', 'rejected'], 'The responses that get the RateLimit and RateLimit-Policy headers.'),
        'all',
      ),
    },
  ),
});
