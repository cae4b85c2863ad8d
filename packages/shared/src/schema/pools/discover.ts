/**
 * Schema and validation for DNS service discovery. The discovered backends are not part of the configuration: the
 * control plane resolves them and stores them separately.
 */
import Type from 'typebox';
import { isHostName, isIpv4, isIpv6, parseAddress } from '../../net/index.ts';
import { closed, type CompleteStatic, oneOf, orNull, sparse, widened, withDefault } from '../language/build.ts';
import type { ErrorCollector } from '../language/check.ts';
import { DISCOVERED_MAX_COUNT, DNS_SERVERS_MAX_COUNT } from '../limits.ts';
import { durationMs, portNumber } from '../language/fields.ts';

export const REMOVE_AFTER_DEFAULT_MS = 30_000;

/** Limits lookups to one per second, even if the records have a TTL of 0. */
const REFRESH_MIN_MS = 1_000;
const SERVER_MAX_CHARS = 64;

export const DISCOVERED_DEFAULT_COUNT = 100;

const refreshMs = (description: string) => durationMs(REFRESH_MIN_MS, description);
const removeAfterMs = durationMs(
  0,
  'How long a backend stays once its address is missing. If it is not set, a private address leaves at once, and a public one after 30 s. A delay of 30 s also waits until half of the listed addresses are up, and then removes a private address at once if the name has had steady answers. With 0, after a refused connection or a failed check, and for the containers of a Docker network, one answer is enough. If a server returns only some of the addresses each time, a delay grows to as much as half an hour.',
);

export const DiscoverSchema = closed(
  {
    name: Type.String({
      maxLength: 254,
      description: 'The fully qualified DNS name to look up. Search domains and /etc/hosts are not used.',
    }),
    type: withDefault(
      oneOf(
        ['address', 'srv'],
        'The records to look up: `address` uses A and AAAA records, and `srv` uses SRV records, which also provide ports, weights and priorities. SRV records with the lowest priority are used first, and are kept at `maxBackends`. The highest weight of each priority becomes 100.',
      ),
      'address',
    ),
    port: orNull(
      portNumber(
        'The port of the backends. It is required for type `address`. For type `srv`, it overrides the ports in the records.',
      ),
    ),
    family: withDefault(
      oneOf(
        ['auto', 'ipv4', 'ipv6', 'both'],
        'The address family to use. `auto` uses IPv4 addresses, or IPv6 addresses if there are no IPv4 addresses.',
      ),
      'auto',
    ),
    servers: withDefault(
      Type.Array(Type.String({ maxLength: SERVER_MAX_CHARS, description: 'A DNS server, as IP or IP:PORT.' }), {
        maxItems: DNS_SERVERS_MAX_COUNT,
        description: "The DNS servers to query. If the list is empty, the node's resolvers are used.",
      }),
      [],
    ),
    refreshMinMs: withDefault(
      refreshMs(
        'The time between lookups if the records have a shorter TTL or private addresses. A failed connection or check causes one at once. It also applies to SRV records, but not to the containers of a Docker network. Public addresses are otherwise looked up when their TTL ends.',
      ),
      5_000,
    ),
    refreshMaxMs: withDefault(
      refreshMs('The maximum time between lookups, even if the records have a longer TTL.'),
      60_000,
    ),
    removeAfterMs: withDefault(
      widened(12, Type.Union([removeAfterMs, Type.Null()]), removeAfterMs),
      // The default of a user's file is null: see `changed-defaults.ts`.
      REMOVE_AFTER_DEFAULT_MS,
    ),
    maxBackends: withDefault(
      Type.Integer({
        minimum: 1,
        maximum: DISCOVERED_MAX_COUNT,
        description: 'The maximum number of discovered backends. Additional addresses are ignored.',
      }),
      DISCOVERED_DEFAULT_COUNT,
    ),
    allowEmpty: sparse(
      5,
      Type.Boolean({
        description:
          'Lets the pool scale to zero: if the name does not exist or has no addresses, its backends are removed as `removeAfterMs` describes. By default, this is an error, and the backends that have a delay stay while they work.',
      }),
    ),
  },
  'Discovers backends by looking up a DNS name. They are used in addition to `backends`. An entry of `backends` with the same id takes precedence. A new `name`, `type`, `port` or `family` replaces the backends when the first answer arrives. Drains and weights of discovered backends are audited and backed up. A state that `deploy` has set lasts only while that deployment is unfinished.',
);

export type DiscoverConfig = CompleteStatic<typeof DiscoverSchema>;

/** Checks the cross-field rules of `discover`. */
export function checkDiscover(discover: DiscoverConfig, path: string, errors: ErrorCollector): void {
  const { name, type, port, servers, refreshMinMs, refreshMaxMs } = discover;
  if (!isHostName(name)) {
    const hint = isIpv4(name) || isIpv6(name) ? 'an address belongs in backends' : 'such as "api.internal"';
    errors.add(`${path}.name`, `must be a DNS name, is "${name}"; ${hint}`);
  }
  if (type === 'address' && port === null) errors.add(`${path}.port`, 'is required: only SRV records have ports');
  if (refreshMaxMs < refreshMinMs)
    errors.add(
      `${path}.refreshMaxMs`,
      `is ${refreshMaxMs}; must not be less than refreshMinMs, which is ${refreshMinMs}`,
    );
  for (const [at, server] of servers.entries())
    if (!isServer(server)) errors.add(`${path}.servers[${at}]`, `must be IP or IP:PORT, is "${server}"`);
}

function isServer(text: string): boolean {
  const host = parseAddress(text)?.host ?? text;
  return isIpv4(host) || isIpv6(host);
}
