/**
 * Selects the endpoints that a DNS name answers with. The DNS server and the API both use it, so that the API shows the
 * real answers. Distributing the selected endpoints over answers by weight is the job of the server.
 */
import type { DnsEndpoint, DnsName } from './view.ts';
import { isIpv4, isIpv6 } from '../net/index.ts';

export function hasHostName({ hosts }: Pick<DnsEndpoint, 'hosts'>): boolean {
  return hosts.some((host) => !isIpv4(host) && !isIpv6(host));
}

/**
 * A CNAME must be the only record of its name (RFC 2181 section 10.1), and the zone itself always has SOA and NS
 * records.
 */
export function allowsCname(
  { name, txt = [], caa = [] }: Pick<DnsName, 'name' | 'txt' | 'caa'>,
  zone: string,
): boolean {
  return name !== zone && txt.length + caa.length === 0;
}

/**
 * Returns either endpoints with IP addresses or endpoints with host names, normally all of one priority. The address
 * family is ignored: clients prefer IPv6, so an IPv6 backup would otherwise draw them away from an IPv4 primary.
 */
export function selectEndpoints(endpoints: readonly DnsEndpoint[], mayBeAlias: boolean): DnsEndpoint[] {
  const candidates = mayBeAlias ? endpoints : endpoints.filter((endpoint) => !hasHostName(endpoint));
  const available = candidates.filter((endpoint) => endpoint.available);
  // If only host names are available and cannot be used, an address that may work is better than an empty answer.
  const usable = available.length > 0 ? available : candidates.filter(({ weight }) => weight > 0);
  const best = usable.reduce((lowest, { priority }) => Math.min(lowest, priority), Infinity);
  const preferred = usable.filter(({ priority, isFailingOpen }) => priority === best || isFailingOpen === true);
  const withAddresses = preferred.filter((endpoint) => !hasHostName(endpoint));
  return withAddresses.length > 0 ? withAddresses : preferred;
}

/** Gives the endpoints in `prefer` the best priorities, in that order. The others follow with their own priorities. */
export function preferEndpoints(endpoints: readonly DnsEndpoint[], prefer: readonly string[]): DnsEndpoint[] {
  return endpoints.map((endpoint) => {
    const rank = prefer.indexOf(endpoint.id);
    return { ...endpoint, priority: rank === -1 ? prefer.length + endpoint.priority : rank };
  });
}
