/**
 * Schema of `steering.dns`: zones that every node answers for, with the addresses of nodes, virtual addresses or backends. What
 * fields mean for one another is in `relations-dns.ts`.
 */
import Type from 'typebox';
import { closed, type CompleteStatic, id, oneOf, orNull, since, withDefault } from './build.ts';

export const DNS_ZONES_MAX_COUNT = 64;
export const DNS_RECORDS_MAX_COUNT = 1_000;
const VALUES_MAX_COUNT = 32;
const NAME_MAX_CHARS = 254;
const TXT_MAX_CHARS = 4_096;
const CAA_VALUE_MAX_CHARS = 1_024;

const hostName = (description: string) => Type.String({ maxLength: NAME_MAX_CHARS, description });

const CaaSchema = closed(
  {
    flags: withDefault(oneOf([0, 128], '128: authorities that do not know the tag must not issue certificates.'), 0),
    tag: oneOf(['issue', 'issuewild', 'issuemail', 'issuevmc', 'iodef', 'contactemail', 'contactphone'], 'Property.'),
    value: Type.String({
      maxLength: CAA_VALUE_MAX_CHARS,
      description: 'For issue: the domain of an authority, such as letsencrypt.org, or ";" for none.',
    }),
  },
  'A CAA record (RFC 8659).',
);

export const DnsRecordSchema = closed(
  {
    name: withDefault(
      hostName('Name in the zone, such as www or *.apps. @ is the zone itself; each name occurs once.'),
      '@',
    ),
    nodes: withDefault(Type.Boolean({ description: 'true: the public addresses of ready nodes.' }), false),
    addresses: withDefault(
      Type.Array(id('Virtual address.'), {
        maxItems: VALUES_MAX_COUNT,
        description: 'Names of virtual addresses. Those that no node has are left out.',
      }),
      [],
    ),
    pool: orNull(
      id('Pool. Its available backends are returned according to weight and priority, as in the pool itself.'),
    ),
    values: withDefault(
      Type.Array(hostName('IP address or host name.'), {
        maxItems: VALUES_MAX_COUNT,
        description: 'Fixed IP addresses (A and AAAA), or one host name (CNAME).',
      }),
      [],
    ),
    txt: since(
      5,
      withDefault(
        Type.Array(Type.String({ maxLength: TXT_MAX_CHARS, description: 'Text, without surrounding quotes.' }), {
          maxItems: VALUES_MAX_COUNT,
          description: 'TXT records. Long texts are split into strings of 255 bytes.',
        }),
        [],
      ),
    ),
    caa: since(
      5,
      withDefault(
        Type.Array(CaaSchema, {
          maxItems: VALUES_MAX_COUNT,
          description: 'CAA records: which authorities may issue certificates for this name and the names below it.',
        }),
        [],
      ),
    ),
    maxAnswers: withDefault(
      Type.Integer({
        minimum: 1,
        maximum: 16,
        description: 'Addresses in one answer. Others follow in later answers.',
      }),
      4,
    ),
    service: orNull(
      Type.String({
        pattern: '^_[A-Za-z0-9]([A-Za-z0-9-]{0,14})\\._(tcp|udp)$',
        description: 'Service with SRV records below this name, such as _http._tcp.',
      }),
    ),
    port: orNull(
      Type.Integer({
        minimum: 1,
        maximum: 65_535,
        description: 'Port in SRV records; default for pools: the port of each backend.',
      }),
    ),
  },
  'A name and what it answers with: one of nodes, addresses, pool and values, and any TXT and CAA records.',
);

export const DnsZoneSchema = closed(
  {
    name: hostName('Name of the zone, such as lb.example.com.'),
    nameServers: withDefault(
      Type.Array(hostName('Host name.'), {
        maxItems: 16,
        description: 'Name servers (NS). Empty: one name for each node, such as n1.ns.lb.example.com.',
      }),
      [],
    ),
    contact: orNull(
      Type.String({
        pattern: '^[^\\s@]{1,63}@[^\\s@]+$',
        maxLength: NAME_MAX_CHARS,
        description: 'Mail address for the SOA record; default: hostmaster in the zone.',
      }),
    ),
    ttlSeconds: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: 3_600,
        description:
          'How long resolvers may keep answers. Draining nodes wait for this time before they close connections.',
      }),
      10,
    ),
    records: withDefault(Type.Array(DnsRecordSchema, { maxItems: DNS_RECORDS_MAX_COUNT }), []),
  },
  'A DNS zone.',
);

export const DnsSchema = closed(
  {
    port: withDefault(
      Type.Integer({
        minimum: 1,
        maximum: 65_535,
        description: 'UDP and TCP port; each node adds its `bindAddress` and `portOffset`.',
      }),
      53,
    ),
    maxAnswersPerSecond: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: 1_000_000,
        description:
          'UDP answers for one client network (/24, IPv6: /56). Further clients are told to use TCP. 0: no limit.',
      }),
      500,
    ),
    zones: Type.Array(DnsZoneSchema, { minItems: 1, maxItems: DNS_ZONES_MAX_COUNT }),
  },
  'Makes every node an authoritative DNS server.',
);

export type DnsRecordConfig = CompleteStatic<typeof DnsRecordSchema>;
export type DnsZoneConfig = CompleteStatic<typeof DnsZoneSchema>;
export type DnsConfig = CompleteStatic<typeof DnsSchema>;
