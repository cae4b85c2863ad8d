/**
 * Schema of `steering.dns.sites`, and of the records that resolve to sites. A site is an independent cluster.
 * Cross-field rules are in `relations-sites.ts`.
 */
import Type from 'typebox';
import { LEVEL_OF } from '../../feature-levels.ts';
import { closed, type CompleteStatic, id, oneOf, orNull, sparse, withDefault } from '../language/build.ts';
import { durationMs, portNumber } from '../language/fields.ts';

export const SITES_MAX_COUNT = 16;
/** Every report lists all of them for every site. */
export const SITE_NAMES_MAX_COUNT = 256;
export const REGION_NETWORKS_MAX_COUNT = 200_000;
/** The API accepts no longer list. */
const ONE_REGION_NETWORKS_MAX_COUNT = 100_000;
export const SITE_ADDRESSES_MAX_COUNT = 16;
const SITE_NAME_SERVERS_MAX_COUNT = 4;
const RECORD_HOSTS_MAX_COUNT = 16;
const REGIONS_MAX_COUNT = 256;
const COUNTRIES_MAX_COUNT = 512;
const HOST_MAX_CHARS = 253;
const IP_MAX_CHARS = 45;
const CIDR_MAX_CHARS = 49;

const ips = (maxItems: number, description: string) =>
  withDefault(
    Type.Array(Type.String({ maxLength: IP_MAX_CHARS, description: 'An IP address.' }), { maxItems, description }),
    [],
  );

const SiteSchema = closed(
  {
    name: id('`steering.site`, targets and regions refer to the location by this unique name.'),
    addresses: ips(
      SITE_ADDRESSES_MAX_COUNT,
      'The public addresses that clients get. A location without addresses is an observer: it only answers queries and checks the others.',
    ),
    nameServers: ips(
      SITE_NAME_SERVERS_MAX_COUNT,
      'The addresses at which nodes of the location answer DNS queries and serve its report. If the list is empty, the first four `addresses` are used.',
    ),
  },
  'A location, which is one cluster.',
);

const RegionSchema = closed(
  {
    name: id('A label of your choice, such as `europe`. It must be unique.'),
    prefer: Type.Array(id('One of the names in `steering.dns.sites.members`.'), {
      minItems: 1,
      maxItems: SITES_MAX_COUNT,
      description:
        'The locations for clients in the region, nearest first. The other locations of a name follow in their order.',
    }),
    networks: withDefault(
      Type.Array(Type.String({ maxLength: CIDR_MAX_CHARS, description: 'A network, such as 10.1.0.0/16.' }), {
        maxItems: ONE_REGION_NETWORKS_MAX_COUNT,
        description: 'The networks of the region. The longest match decides, before countries and continents.',
      }),
      [],
    ),
    countries: withDefault(
      Type.Array(
        Type.String({
          pattern: '^[A-Z]{2}(-[A-Z0-9]{1,3})?$',
          description: 'An ISO 3166 code of a country, such as DE, or of a subdivision, such as US-CA.',
        }),
        {
          maxItems: COUNTRIES_MAX_COUNT,
          description: 'The countries and subdivisions of the region, as in the `geoipFile` of the nodes.',
        },
      ),
      [],
    ),
    continents: withDefault(
      Type.Array(oneOf(['AF', 'AN', 'AS', 'EU', 'NA', 'OC', 'SA'], 'The code of a continent.'), {
        maxItems: 7,
        description: 'The continents of the region, as in the `geoipFile` of the nodes.',
      }),
      [],
    ),
  },
  'A group of client networks, for names with the policy `nearest`.',
);

export const SitesSchema = closed(
  {
    members: Type.Array(SiteSchema, {
      minItems: 1,
      maxItems: SITES_MAX_COUNT,
      description: 'Every cluster that takes part, including this one.',
    }),
    secret: id(
      'The name of the secret with which the locations authenticate each other. A location connects with its first line, and accepts every line.',
    ),
    port: withDefault(portNumber('The TCP port on which the nodes serve the report of their location.'), 7_600),
    intervalMs: withDefault(
      Type.Integer({
        minimum: 250,
        maximum: 10_000,
        description:
          'The time between checks of the other locations. A location is down after three intervals without success.',
      }),
      1_000,
    ),
    regions: withDefault(
      Type.Array(RegionSchema, {
        maxItems: REGIONS_MAX_COUNT,
        description: 'Groups clients by network or location, for records with the policy `nearest`.',
      }),
      [],
    ),
  },
  'Independent clusters that serve the same names. It must be the same in all of them.',
);

const SiteTargetSchema = closed(
  {
    site: id('One of the names in `steering.dns.sites.members`.'),
    weight: withDefault(
      Type.Integer({
        minimum: 1,
        maximum: 1_000,
        description: 'For `weighted`: the share of the location in the answers.',
      }),
      1,
    ),
    addresses: ips(SITE_ADDRESSES_MAX_COUNT, 'The addresses for this name, if they differ from those of the location.'),
  },
  'A location that serves the name.',
);

export const SiteRecordSchema = closed(
  {
    policy: withDefault(
      oneOf(
        ['weighted', 'failover', 'nearest'],
        'With `weighted`, all locations serve. With `failover`, only the first of the `targets` that can serve does. With `nearest`, the region of the client decides.',
      ),
      'weighted',
    ),
    targets: withDefault(
      Type.Array(SiteTargetSchema, {
        maxItems: SITES_MAX_COUNT,
        description:
          'The locations that serve the name, in order of priority. If the list is empty, all with addresses do.',
      }),
      [],
    ),
    hosts: sparse(
      LEVEL_OF.recordHosts,
      Type.Array(Type.String({ maxLength: HOST_MAX_CHARS, description: 'A host name, such as shop.example.com.' }), {
        minItems: 1,
        maxItems: RECORD_HOSTS_MAX_COUNT,
        description:
          'The host names that clients use, if they reach this name through a CNAME. A location must be able to serve all of them.',
      }),
    ),
    pool: orNull(
      id(
        'The pool that counts if a host has several routes, or none is found. If its routes lead only to other pools, those count instead.',
      ),
    ),
    minHealthy: withDefault(
      Type.Integer({
        minimum: 1,
        maximum: 100_000,
        description: 'How many healthy backends a location needs in the pool of the name.',
      }),
      1,
    ),
    checkPort: withDefault(
      Type.Union([
        portNumber('The TCP port that clients use. If null, the addresses, certificate and route are not checked.'),
        Type.Null(),
      ]),
      443,
    ),
    failbackMs: withDefault(
      durationMs(0, 'For `failover`: how long a location must have been healthy before it takes the name back.'),
      60_000,
    ),
  },
  'Makes the name resolve to the locations of `steering.dns.sites`.',
);

export type SiteConfig = CompleteStatic<typeof SiteSchema>;
export type RegionConfig = CompleteStatic<typeof RegionSchema>;
export type SitesConfig = CompleteStatic<typeof SitesSchema>;
export type SiteTargetConfig = CompleteStatic<typeof SiteTargetSchema>;
export type SiteRecordConfig = CompleteStatic<typeof SiteRecordSchema>;

/** Returns the sites that serve a name, in order of priority, each with its addresses for that name. */
export function siteTargets({ targets }: SiteRecordConfig, members: readonly SiteConfig[]): SiteTargetConfig[] {
  if (targets.length === 0)
    return members.flatMap(({ name, addresses }) => (addresses.length > 0 ? { site: name, weight: 1, addresses } : []));
  const addressesOf = (site: string) => members.find(({ name }) => name === site)?.addresses ?? [];
  return targets.map((item) => (item.addresses.length > 0 ? item : { ...item, addresses: addressesOf(item.site) }));
}

export function siteNameServers({ nameServers, addresses }: SiteConfig): readonly string[] {
  return nameServers.length > 0 ? nameServers : addresses.slice(0, SITE_NAME_SERVERS_MAX_COUNT);
}

/** Whether all sites serve the zone, which is the case if one of its names resolves to sites. */
export function isSharedZone({ records }: { readonly records: readonly { readonly sites?: object }[] }): boolean {
  return records.some(({ sites }) => sites !== undefined);
}
