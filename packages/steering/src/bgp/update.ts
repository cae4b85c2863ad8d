/** UPDATE messages: single addresses with what routers need to know of them (RFC 4271, 4760, 1997, 8092, 6793). */
import { isIPv6 } from 'node:net';
import { addressBytes } from '@flotilla/shared/runtime';
import { isLinkLocal } from '../system/ip.ts';
import { PREFIXES_MAX_COUNT } from './limits.ts';
import { message } from './messages.ts';
import { AS_TRANS, type Family, familyBytes } from './open.ts';

/** The configured attributes of this node's routes. */
export interface RouteAttributes {
  /** `65010:100`, or `65010:1:100` for large ones. */
  readonly communities: readonly string[];
  readonly med: number | null;
  readonly localPreference: number;
  /** Additional copies of the AS number in the path. */
  readonly prependCount: number;
}

/** Everything but the next hop that determines the attributes of a route in one session. */
export interface Terms extends RouteAttributes {
  readonly asn: number;
  /** The neighbor belongs to the same AS. */
  readonly internal: boolean;
  /** It reads 4-byte AS numbers. */
  readonly wide: boolean;
}

export const GRACEFUL_SHUTDOWN = '65535:0';

const OPTIONAL = 0x80;
const TRANSITIVE = 0x40;
const EXTENDED_LENGTH = 0x10;
const AS_SEQUENCE = 2;
const CODES = {
  origin: 1,
  asPath: 2,
  nextHop: 3,
  med: 4,
  localPreference: 5,
  communities: 8,
  reachable: 14,
  unreachable: 15,
  wideAsPath: 17,
  largeCommunities: 32,
} as const;

export function familyOfIp(ip: string): Family {
  return isIPv6(ip) ? 'ipv6' : 'ipv4';
}

/** Addresses of one family. IPv4 addresses may have an IPv6 next hop (RFC 8950). */
export function announce(ips: readonly string[], nextHop: string, terms: Terms): Buffer[] {
  const isMultiprotocol = isIPv6(nextHop);
  // The field for the global address cannot be left out. Routers expect a link-local address in both (RFC 2545 section 3).
  const hop = isLinkLocal(nextHop) ? [...addressBytes(nextHop), ...addressBytes(nextHop)] : [...addressBytes(nextHop)];
  return chunks(ips).map((some) => {
    const networks = some.flatMap(hostNetwork);
    const reachable = [...familyBytes(familyOfIp(some[0] ?? '')), hop.length, ...hop, 0, ...networks];
    return update({
      attributes: [
        // First, as RFC 7606 requires.
        ...(isMultiprotocol ? attribute(CODES.reachable, OPTIONAL, reachable) : []),
        ...attribute(CODES.origin, TRANSITIVE, [0]),
        ...asPath(terms),
        ...(isMultiprotocol ? [] : attribute(CODES.nextHop, TRANSITIVE, hop)),
        ...(terms.med === null ? [] : attribute(CODES.med, OPTIONAL, uint32(terms.med))),
        ...(terms.internal ? attribute(CODES.localPreference, TRANSITIVE, uint32(preference(terms))) : []),
        ...communities(terms),
      ],
      networks: isMultiprotocol ? [] : networks,
    });
  });
}

/** Addresses of one family. */
export function withdraw(ips: readonly string[], family: Family): Buffer[] {
  return chunks(ips).map((some) => {
    const networks = some.flatMap(hostNetwork);
    if (family === 'ipv4') return update({ withdrawn: networks });
    return update({ attributes: attribute(CODES.unreachable, OPTIONAL, [...familyBytes('ipv6'), ...networks]) });
  });
}

/** Says that all routes were sent (RFC 4724). */
export function endOfRoutes(family: Family): Buffer {
  return family === 'ipv4'
    ? update({})
    : update({ attributes: attribute(CODES.unreachable, OPTIONAL, familyBytes('ipv6')) });
}

interface Parts {
  readonly withdrawn?: readonly number[];
  readonly attributes?: readonly number[];
  readonly networks?: readonly number[];
}

function update({ withdrawn = [], attributes = [], networks = [] }: Parts): Buffer {
  const body = [...uint16(withdrawn.length), ...withdrawn, ...uint16(attributes.length), ...attributes, ...networks];
  return message('update', Buffer.from(body));
}

function attribute(code: number, flags: number, value: readonly number[]): number[] {
  if (value.length > 255) return [flags | EXTENDED_LENGTH, code, ...uint16(value.length), ...value];
  return [flags, code, value.length, ...value];
}

function asPath({ asn, internal, wide, prependCount }: Terms): number[] {
  if (internal) return attribute(CODES.asPath, TRANSITIVE, []);
  const length = 1 + prependCount;
  const sequence = (bytes: number[]): number[] => [AS_SEQUENCE, length, ...Array.from({ length }, () => bytes).flat()];
  if (wide) return attribute(CODES.asPath, TRANSITIVE, sequence(uint32(asn)));
  if (asn <= 0xffff) return attribute(CODES.asPath, TRANSITIVE, sequence(uint16(asn)));
  return [
    ...attribute(CODES.asPath, TRANSITIVE, sequence(uint16(AS_TRANS))),
    ...attribute(CODES.wideAsPath, OPTIONAL | TRANSITIVE, sequence(uint32(asn))),
  ];
}

/** Within an AS this is what makes others prefer another way (RFC 8326). */
function preference(terms: Terms): number {
  return terms.communities.includes(GRACEFUL_SHUTDOWN) ? 0 : terms.localPreference;
}

function communities(terms: Terms): number[] {
  const parts = terms.communities.map((text) => text.split(':').map(Number));
  const normal = parts.filter(({ length }) => length === 2).flatMap((numbers) => numbers.flatMap(uint16));
  const large = parts.filter(({ length }) => length === 3).flatMap((numbers) => numbers.flatMap(uint32));
  return [
    ...(normal.length === 0 ? [] : attribute(CODES.communities, OPTIONAL | TRANSITIVE, normal)),
    ...(large.length === 0 ? [] : attribute(CODES.largeCommunities, OPTIONAL | TRANSITIVE, large)),
  ];
}

function hostNetwork(ip: string): number[] {
  const bytes = addressBytes(ip);
  return [bytes.length * 8, ...bytes];
}

function chunks(ips: readonly string[]): (readonly string[])[] {
  const parts: (readonly string[])[] = [];
  for (let at = 0; at < ips.length; at += PREFIXES_MAX_COUNT) parts.push(ips.slice(at, at + PREFIXES_MAX_COUNT));
  return parts;
}

function uint16(value: number): number[] {
  return [value >>> 8, value & 0xff];
}

function uint32(value: number): number[] {
  return [...uint16(Math.floor(value / 0x10000)), ...uint16(value % 0x10000)];
}
