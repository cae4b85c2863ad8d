/**
 * Schema of `steering.dns`: authoritative zones whose names resolve to nodes, virtual addresses or backends.
 * Cross-field rules are in `relations-dns.ts`.
 */
import Type from 'typebox';
import { closed, type CompleteStatic, id, oneOf, orNull, since, sparse, withDefault } from '../language/build.ts';
import { SiteRecordSchema, SitesSchema } from './sites.ts';
import { portNumber } from '../language/fields.ts';

export const DNS_ZONES_MAX_COUNT = 64;
export const DNS_RECORDS_MAX_COUNT = 1_000;
const VALUES_MAX_COUNT = 32;
const NAME_MAX_CHARS = 254;
const TXT_MAX_CHARS = 4_096;
const CAA_VALUE_MAX_CHARS = 1_024;

const hostName = (description: string) => Type.String({ maxLength: NAME_MAX_CHARS, description });

const CaaSchema = closed(
  {
    flags: withDefault(
      oneOf(
        [0, 128],
        'The CAA flags. With 128 (critical), a CA that does not know the tag must not issue certificates.',
      ),
      0,
    ),
    tag: oneOf(
      ['issue', 'issuewild', 'issuemail', 'issuevmc', 'iodef', 'contactemail', 'contactphone'],
      '`issue` permits a CA, `issuewild` does so for wildcards, and `iodef` names where CAs report violations.',
    ),
    value: Type.String({
      maxLength: CAA_VALUE_MAX_CHARS,
      description:
        'The value of the property. For `issue`, it is the domain of a CA, such as letsencrypt.org, or ";" to allow none.',
    }),
  },
  'A CAA record (RFC 8659).',
);

export const DnsRecordSchema = closed(
  {
    name: withDefault(
      hostName(
        'The name relative to the zone, such as `www` or `*.apps`, or `@` for the zone itself. Each name may occur only once.',
      ),
      '@',
    ),
    nodes: withDefault(
      Type.Boolean({ description: 'If true, the name resolves to the public addresses of the ready nodes.' }),
      false,
    ),
    addresses: withDefault(
      Type.Array(id('The name of a virtual address.'), {
        maxItems: VALUES_MAX_COUNT,
        description: 'The virtual addresses that the name resolves to. Addresses that no node holds are omitted.',
      }),
      [],
    ),
    pool: orNull(id('The pool whose available backends the name resolves to, according to their weight and priority.')),
    values: withDefault(
      Type.Array(hostName('An IP address or a host name.'), {
        maxItems: VALUES_MAX_COUNT,
        description: 'Fixed IP addresses (A and AAAA), or one host name (CNAME).',
      }),
      [],
    ),
    sites: sparse(7, SiteRecordSchema),
    txt: since(
      5,
      withDefault(
        Type.Array(
          Type.String({ maxLength: TXT_MAX_CHARS, description: 'The text of a record, without surrounding quotes.' }),
          {
            maxItems: VALUES_MAX_COUNT,
            description: 'The TXT records of the name. Long values are split into strings of 255 bytes.',
          },
        ),
        [],
      ),
    ),
    caa: since(
      5,
      withDefault(
        Type.Array(CaaSchema, {
          maxItems: VALUES_MAX_COUNT,
          description:
            'The CAA records, which specify the CAs that may issue certificates for this name and its subdomains.',
        }),
        [],
      ),
    ),
    maxAnswers: withDefault(
      Type.Integer({
        minimum: 1,
        maximum: 16,
        description: 'The maximum number of addresses in one answer. The others appear in later answers.',
      }),
      4,
    ),
    service: orNull(
      Type.String({
        pattern: '^_[A-Za-z0-9]([A-Za-z0-9-]{0,14})\\._(tcp|udp)$',
        description: 'The service for which SRV records are published under this name, such as `_http._tcp`.',
      }),
    ),
    port: orNull(portNumber('The port in SRV records. For a pool, it defaults to the port of each backend.')),
  },
  'A name and its data: one of `nodes`, `addresses`, `pool`, `values` and `sites`, plus any TXT and CAA records.',
);

export const DnsZoneSchema = closed(
  {
    name: hostName('The domain that you delegate to the nodes, such as lb.example.com.'),
    nameServers: withDefault(
      Type.Array(hostName('A host name.'), {
        maxItems: 16,
        description:
          'The name servers (NS records). If the list is empty, each node gets a name such as n1.ns.lb.example.com, or each location if a record has `sites`.',
      }),
      [],
    ),
    contact: orNull(
      Type.String({
        pattern: '^[^\\s@]{1,63}@[^\\s@]+$',
        maxLength: NAME_MAX_CHARS,
        description: 'The email address in the SOA record. If null, it is hostmaster at the name of the zone.',
      }),
    ),
    ttlSeconds: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: 3_600,
        description:
          'How long resolvers may cache answers. Draining nodes wait this long before they close connections.',
      }),
      10,
    ),
    records: withDefault(
      Type.Array(DnsRecordSchema, {
        maxItems: DNS_RECORDS_MAX_COUNT,
        description: 'The names in the zone, and what each resolves to.',
      }),
      [],
    ),
  },
  'A DNS zone.',
);

export const DnsSchema = closed(
  {
    port: withDefault(
      portNumber(
        'The UDP and TCP port of the DNS server. Each node listens on its `bindAddress` and adds its `portOffset`.',
      ),
      53,
    ),
    maxAnswersPerSecond: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: 1_000_000,
        description:
          'The maximum number of UDP answers per second for one client network (/24, or /56 for IPv6). Beyond it, clients are told to use TCP. 0 means no limit.',
      }),
      500,
    ),
    zones: Type.Array(DnsZoneSchema, {
      minItems: 1,
      maxItems: DNS_ZONES_MAX_COUNT,
      description: 'The zones that the nodes are authoritative for.',
    }),
    sites: sparse(7, SitesSchema),
  },
  'Makes every node an authoritative DNS server.',
);

export type DnsRecordConfig = CompleteStatic<typeof DnsRecordSchema>;
export type DnsZoneConfig = CompleteStatic<typeof DnsZoneSchema>;
export type DnsConfig = CompleteStatic<typeof DnsSchema>;
