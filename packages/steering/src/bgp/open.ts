/** Encodes, parses and validates BGP OPEN messages (RFC 4271 section 4.2, RFC 5492, 6793, 8950, 9072). */
import { bgpError, type BgpError, OPEN } from './errors.ts';

export type Family = 'ipv4' | 'ipv6';
export const FAMILIES: readonly Family[] = ['ipv4', 'ipv6'];

export interface Open {
  readonly asn: number;
  readonly holdSeconds: number;
  readonly routerId: number;
  /** The supported unicast families. A speaker without the multiprotocol capability supports only IPv4. */
  readonly families: readonly Family[];
  /** Whether IPv4 routes may have an IPv6 next hop. */
  readonly extendedNextHop: boolean;
  /** Whether the speaker supports 4-byte AS numbers. */
  readonly fourByteAsn: boolean;
}

/** The placeholder for an AS number that does not fit into two bytes (RFC 6793). */
export const AS_TRANS = 23_456;
const VERSION = 4;
const FIXED_BYTES = 10;
const CAPABILITIES = 2;
const EXTENDED = 255;
const MULTIPROTOCOL = 1;
const ROUTE_REFRESH = 2;
const EXTENDED_NEXT_HOP = 5;
const FOUR_BYTE_ASN = 65;
const UNICAST = 1;
const AFI: Readonly<Record<Family, number>> = { ipv4: 1, ipv6: 2 };
/** An entry of the extended next hop capability: IPv4 unicast routes with IPv6 next hops. */
const IPV4_VIA_IPV6 = Buffer.of(0, AFI.ipv4, 0, UNICAST, 0, AFI.ipv6);

export function familyOf(afi: number, safi: number): Family | null {
  if (safi !== UNICAST) return null;
  return afi === AFI.ipv4 ? 'ipv4' : afi === AFI.ipv6 ? 'ipv6' : null;
}

/** Encodes AFI and SAFI. `between` is the reserved byte that some formats put between them. */
export function familyBytes(family: Family, between: readonly number[] = []): number[] {
  return [0, AFI[family], ...between, UNICAST];
}

/** Encodes the body of an OPEN message, without the common header. */
export function openBody({ asn, holdSeconds, routerId, families, extendedNextHop }: Omit<Open, 'fourByteAsn'>): Buffer {
  const capabilities = families.flatMap((family) => [MULTIPROTOCOL, 4, ...familyBytes(family, [0])]);
  if (extendedNextHop) capabilities.push(EXTENDED_NEXT_HOP, IPV4_VIA_IPV6.length, ...IPV4_VIA_IPV6);
  capabilities.push(ROUTE_REFRESH, 0, FOUR_BYTE_ASN, 4);
  const length = capabilities.length + 4;
  const body = Buffer.alloc(FIXED_BYTES + 2 + length);
  body.writeUInt8(VERSION, 0);
  body.writeUInt16BE(asn > 0xffff ? AS_TRANS : asn, 1);
  body.writeUInt16BE(holdSeconds, 3);
  body.writeUInt32BE(routerId, 5);
  body.set([length + 2, CAPABILITIES, length, ...capabilities], 9);
  body.writeUInt32BE(asn, body.length - 4);
  return body;
}

/** Parses the body of an OPEN message. Returns an error if it is malformed or unacceptable. */
export function readOpen(body: Buffer): Open | BgpError {
  if (body.length < FIXED_BYTES) return bgpError(OPEN);
  if (body.readUInt8(0) !== VERSION) return bgpError(OPEN, 1, Buffer.from([0, VERSION]));
  const parameters = parametersOf(body);
  if (parameters === null) return bgpError(OPEN);
  let asn = body.readUInt16BE(1);
  let fourByteAsn = false;
  let multiprotocol = false;
  let extendedNextHop = false;
  const families = new Set<Family>();
  for (const { code, value } of parameters) {
    if (code !== CAPABILITIES) return bgpError(OPEN, 4);
    const capabilities = items(value, 1);
    if (capabilities === null) return bgpError(OPEN);
    for (const capability of capabilities) {
      if (capability.code === FOUR_BYTE_ASN) {
        if (capability.value.length !== 4) return bgpError(OPEN);
        asn = capability.value.readUInt32BE(0);
        fourByteAsn = true;
      } else if (capability.code === MULTIPROTOCOL) {
        if (capability.value.length !== 4) return bgpError(OPEN);
        multiprotocol = true;
        const family = familyOf(capability.value.readUInt16BE(0), capability.value.readUInt8(3));
        if (family !== null) families.add(family);
      } else if (capability.code === EXTENDED_NEXT_HOP) {
        extendedNextHop ||= hasEntry(capability.value, IPV4_VIA_IPV6);
      }
    }
  }
  const holdSeconds = body.readUInt16BE(3);
  if (holdSeconds === 1 || holdSeconds === 2) return bgpError(OPEN, 6);
  const routerId = body.readUInt32BE(5);
  return {
    asn,
    holdSeconds,
    routerId,
    families: multiprotocol ? [...families] : ['ipv4'],
    extendedNextHop,
    fourByteAsn,
  };
}

function hasEntry(list: Buffer, entry: Buffer): boolean {
  for (let at = 0; at < list.length; at += entry.length)
    if (list.subarray(at, at + entry.length).equals(entry)) return true;
  return false;
}

/** Checks the AS number and router ID of the neighbor's OPEN. Returns null if they are acceptable. */
export function validateOpen(
  open: Open,
  expected: { readonly asn: number; readonly own: Omit<Open, 'fourByteAsn'> },
): BgpError | null {
  if (open.asn !== expected.asn) return bgpError(OPEN, 2);
  const { own } = expected;
  // Router IDs need to be unique only within an AS (RFC 6286).
  if (open.routerId === 0 || (open.asn === own.asn && open.routerId === own.routerId)) return bgpError(OPEN, 3);
  return null;
}

interface Item {
  readonly code: number;
  readonly value: Buffer;
}

function parametersOf(body: Buffer): Item[] | null {
  const length = body.readUInt8(9);
  // RFC 9072: a first parameter type of 255 selects the extended format, which allows more than 255 bytes.
  if (length !== 0 && body[FIXED_BYTES] === EXTENDED) {
    const start = FIXED_BYTES + 3;
    if (body.length < start || body.readUInt16BE(FIXED_BYTES + 1) !== body.length - start) return null;
    return items(body.subarray(start), 2);
  }
  return length === body.length - FIXED_BYTES ? items(body.subarray(FIXED_BYTES), 1) : null;
}

/** Parses a sequence of type-length-value items. Returns null if one is truncated. */
function items(bytes: Buffer, lengthBytes: 1 | 2): Item[] | null {
  const found: Item[] = [];
  for (let at = 0; at < bytes.length; ) {
    const start = at + 1 + lengthBytes;
    if (start > bytes.length) return null;
    const end = start + bytes.readUIntBE(at + 1, lengthBytes);
    if (end > bytes.length) return null;
    found.push({ code: bytes.readUInt8(at), value: bytes.subarray(start, end) });
    at = end;
  }
  return found;
}
