/** Encodes BGP UPDATE messages for host routes (RFC 4271, 4760, 1997, 8092, 6793). */
import { isIPv6 } from 'node:net';
import { addressBytes } from '@flotilla/shared';
import { isLinkLocal } from '../system/ip.ts';
import { PREFIXES_MAX_COUNT } from './limits.ts';
import { message } from './messages.ts';
import { AS_TRANS, type Family, familyBytes } from './open.ts';

/** The configured attributes of this node's routes. */
export interface RouteAttributes {
  /** Standard communities such as `65010:100`, or large ones such as `65010:1:100`. */
  readonly communities: readonly string[];
  readonly med: number | null;
  readonly localPreference: number;
  /** Additional copies of the AS number in the path. */
  readonly prependCount: number;
}

/** Everything but the next hop that determines the attributes of a route in one session. */
export interface SessionAttributes extends RouteAttributes {
  readonly asn: number;
  /** Whether the neighbor is in the same AS (iBGP). */
  readonly internal: boolean;
  /** Whether the neighbor supports 4-byte AS numbers. */
  readonly fourByteAsn: boolean;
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
  as4Path: 17,
  largeCommunities: 32,
} as const;

export function familyOfIp(ip: string): Family {
  return isIPv6(ip) ? 'ipv6' : 'ipv4';
}

/** Encodes announcements for addresses of one family. IPv4 addresses may have an IPv6 next hop (RFC 8950). */
export function announce(ips: readonly string[], nextHop: string, attrs: SessionAttributes): Buffer[] {
  const isMultiprotocol = isIPv6(nextHop);
  // The global address field is mandatory, so routers expect a link-local next hop in both fields (RFC 2545 section 3).
  const hop = isLinkLocal(nextHop) ? [...addressBytes(nextHop), ...addressBytes(nextHop)] : [...addressBytes(nextHop)];
  return chunks(ips).map((chunk) => {
    const networks = chunk.flatMap(hostNetwork);
    const reachable = [...familyBytes(familyOfIp(chunk[0] ?? '')), hop.length, ...hop, 0, ...networks];
    return update({
      attributes: [
        // RFC 7606 requires MP_REACH_NLRI to be the first attribute.
        ...(isMultiprotocol ? attribute(CODES.reachable, OPTIONAL, reachable) : []),
        ...attribute(CODES.origin, TRANSITIVE, [0]),
        ...asPath(attrs),
        ...(isMultiprotocol ? [] : attribute(CODES.nextHop, TRANSITIVE, hop)),
        ...(attrs.med === null ? [] : attribute(CODES.med, OPTIONAL, uint32(attrs.med))),
        ...(attrs.internal ? attribute(CODES.localPreference, TRANSITIVE, uint32(preference(attrs))) : []),
        ...communities(attrs),
      ],
      networks: isMultiprotocol ? [] : networks,
    });
  });
}

/** Encodes withdrawals for addresses of one family. */
export function withdraw(ips: readonly string[], family: Family): Buffer[] {
  return chunks(ips).map((chunk) => {
    const networks = chunk.flatMap(hostNetwork);
    if (family === 'ipv4') return update({ withdrawn: networks });
    return update({ attributes: attribute(CODES.unreachable, OPTIONAL, [...familyBytes('ipv6'), ...networks]) });
  });
}

/** Encodes the End-of-RIB marker, which signals that all routes have been sent (RFC 4724). */
export function endOfRib(family: Family): Buffer {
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

function asPath({ asn, internal, fourByteAsn, prependCount }: SessionAttributes): number[] {
  if (internal) return attribute(CODES.asPath, TRANSITIVE, []);
  const length = 1 + prependCount;
  const sequence = (bytes: number[]): number[] => [AS_SEQUENCE, length, ...Array.from({ length }, () => bytes).flat()];
  if (fourByteAsn) return attribute(CODES.asPath, TRANSITIVE, sequence(uint32(asn)));
  if (asn <= 0xffff) return attribute(CODES.asPath, TRANSITIVE, sequence(uint16(asn)));
  return [
    ...attribute(CODES.asPath, TRANSITIVE, sequence(uint16(AS_TRANS))),
    ...attribute(CODES.as4Path, OPTIONAL | TRANSITIVE, sequence(uint32(asn))),
  ];
}

/** Within an AS, a local preference of 0 is what makes routers avoid a route in graceful shutdown (RFC 8326). */
function preference(attrs: SessionAttributes): number {
  return attrs.communities.includes(GRACEFUL_SHUTDOWN) ? 0 : attrs.localPreference;
}

function communities(attrs: SessionAttributes): number[] {
  const parts = attrs.communities.map((text) => text.split(':').map(Number));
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
