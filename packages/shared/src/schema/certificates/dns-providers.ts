/** Schema and validation of the settings with which the cluster publishes dns-01 challenges in the user's DNS. */
import Type from 'typebox';
import type { ErrorDetail } from '../../errors.ts';
import { canonicalIp, isHostName, parseHostPort } from '../../net/index.ts';
import { closed, type CompleteStatic, ID_PATTERN, oneOf, withDefault } from '../language/build.ts';
import { absolute, NAME_MAX_CHARS } from '../steering/dns-names.ts';

const PROVIDERS_MAX_COUNT = 256;
const SERVERS_MAX_COUNT = 16;
const DNS_PORT = 53;
/** Only loopback may receive a token without TLS. */
const API_URL =
  /^(https:\/\/([\w.-]+|\[[\da-fA-F:]+\])|http:\/\/(localhost|127(\.\d{1,3}){3}))(:\d{1,5})?(\/[^\s?#]*)?$/;

const text = (description: string) => Type.String({ minLength: 1, maxLength: NAME_MAX_CHARS, description });
/** It has no pattern, because the error would quote a credential that was given by mistake. */
const secretName = (description: string) => Type.String({ description });
const servers = (description: string) =>
  Type.Array(Type.String({ maxLength: 64 }), { maxItems: SERVERS_MAX_COUNT, description });

const Rfc2136Schema = closed(
  {
    server: text(
      'The primary server, as a name or IP address with an optional port. The nodes connect to it over TCP.',
    ),
    keyName: text('The name under which the server knows the TSIG key.'),
    keySecret: secretName('The secret that holds the TSIG key, in base64 or as the output of `tsig-keygen`.'),
    algorithm: withDefault(
      oneOf(
        ['hmac-sha256', 'hmac-sha384', 'hmac-sha512', 'hmac-sha1', 'hmac-sha224'],
        'The hash function with which the server has configured the key. A file from `tsig-keygen` names its own.',
        { 'hmac-sha224': 11 },
      ),
      'hmac-sha256',
    ),
  },
  'Dynamic updates (RFC 2136) with TSIG, as BIND, Knot and PowerDNS accept them.',
);

const CloudflareSchema = closed(
  {
    tokenSecret: secretName('The secret that holds an API token with the permissions Zone:Read and DNS:Edit.'),
    apiUrl: withDefault(text('Another endpoint, such as a proxy or a mock.'), 'https://api.cloudflare.com/client/v4'),
  },
  "Publishes the records through version 4 of Cloudflare's API.",
);

const DnsProviderSchema = closed({
  zone: text('The name of the zone. The provider is used for all names in it.'),
  rfc2136: Type.Optional(Rfc2136Schema),
  cloudflare: Type.Optional(CloudflareSchema),
  nameServers: Type.Optional(
    servers(
      "The IP addresses, with optional ports, that must have a record before the CA is asked. If unset, the zone's name servers. The cluster waits up to 10 minutes for a server that lacks the record. If it cannot reach one, or finds only internal ones for a hook, it waits one minute.",
    ),
  ),
});

export const DnsProvidersSchema = Type.Array(DnsProviderSchema, {
  maxItems: PROVIDERS_MAX_COUNT,
  description:
    'Where the cluster publishes the records of dns-01 challenges. Each item has either `rfc2136` or `cloudflare`.',
});

export const AcmeResolversSchema = servers(
  "The IP addresses, with optional ports, of resolvers that see DNS as the CA does. They find the aliases and name servers for dns-01. If unset, the machine's resolvers.",
);

export type DnsProviderConfig = CompleteStatic<typeof DnsProviderSchema>;

interface DnsSettings {
  readonly dnsProviders?: readonly DnsProviderConfig[];
  readonly acmeResolvers?: readonly string[];
}

export function parseDnsServer(server: string): { readonly host: string; readonly port: number } | null {
  return canonicalIp(server) !== null || isHostName(server) ? { host: server, port: DNS_PORT } : parseHostPort(server);
}

export const secretOfDnsProvider = ({ rfc2136, cloudflare }: DnsProviderConfig): string =>
  rfc2136?.keySecret ?? cloudflare?.tokenSecret ?? '';

/** Paths are relative to the settings. */
export function* dnsProviderErrors(
  settings: DnsSettings,
  hasSecret: (name: string) => boolean,
): Generator<ErrorDetail> {
  const { dnsProviders = [], acmeResolvers } = settings;
  yield* addressErrors('acmeResolvers', acmeResolvers);
  for (const [at, provider] of dnsProviders.entries()) {
    const { zone, rfc2136, cloudflare, nameServers } = provider;
    const error = (field: string, message: string): ErrorDetail => ({ path: `dnsProviders[${at}]${field}`, message });
    if (!isHostName(zone)) yield error('.zone', 'must be a domain such as example.com');
    if (dnsProviders.findIndex((other) => absolute(other.zone) === absolute(zone)) < at)
      yield error('.zone', 'already has a provider');
    yield* addressErrors(`dnsProviders[${at}].nameServers`, nameServers);
    if ((rfc2136 === undefined) === (cloudflare === undefined)) {
      yield error('', 'needs either rfc2136 or cloudflare');
      continue;
    }
    const [field, secret] = [rfc2136 ? '.rfc2136.keySecret' : '.cloudflare.tokenSecret', secretOfDnsProvider(provider)];
    // A credential can look like a name, so this does not quote the value.
    if (!new RegExp(ID_PATTERN).test(secret) || !hasSecret(secret))
      yield error(
        field,
        'must be the name of an existing secret; store the credential with `flotilla secrets set NAME`',
      );
    if (rfc2136 && parseDnsServer(rfc2136.server) === null)
      yield error('.rfc2136.server', 'must be a name or an IP address, with an optional port');
    if (rfc2136 && !/^([\w-]{1,63}(\.|$))+$/.test(rfc2136.keyName))
      yield error('.rfc2136.keyName', 'must be a DNS name');
    if (cloudflare && !API_URL.test(cloudflare.apiUrl))
      yield error('.cloudflare.apiUrl', 'must be an https URL without credentials or a query');
  }
}

function* addressErrors(path: string, addresses: readonly string[] = []): Generator<ErrorDetail> {
  for (const [at, address] of addresses.entries())
    if (canonicalIp(parseDnsServer(address)?.host ?? '') === null)
      yield { path: `${path}[${at}]`, message: 'must be an IP address, with an optional port' };
}
