/** Arithmetic on address ranges. Addresses are numbers here, so that the size of a range costs nothing. */
import { addressBytes, ipFromBytes, isIpv6 } from '../net/index.ts';
import type { AddressRange } from './steering/steering.ts';

/** Consecutive addresses, including both ends. It is empty if `from` is greater than `to`. */
export interface AddressSpan {
  readonly family: 'ipv4' | 'ipv6';
  readonly from: bigint;
  readonly to: bigint;
}

/** The address must be valid. */
export function ipNumber(ip: string): bigint {
  return BigInt(`0x${addressBytes(ip).toString('hex')}`);
}

/** Returns the canonical text of an address. */
export function ipFromNumber(value: bigint, family: AddressSpan['family']): string {
  return ipFromBytes(Buffer.from(value.toString(16).padStart(family === 'ipv4' ? 8 : 32, '0'), 'hex'));
}

/** Returns the network of a valid address with a prefix length, such as 192.0.2.10/24. */
export function networkOf(address: string): AddressSpan {
  const [ip = '', prefixLength] = address.split('/');
  const family = isIpv6(ip) ? 'ipv6' : 'ipv4';
  const hostMask = (1n << BigInt((family === 'ipv6' ? 128 : 32) - Number(prefixLength))) - 1n;
  return { family, from: ipNumber(ip) & ~hostMask, to: ipNumber(ip) | hostMask };
}

/**
 * Returns the addresses of a valid range, without the IPv4 network and broadcast addresses and the IPv6 subnet-router
 * anycast address. Networks of one or two addresses have none of these (RFC 3021, RFC 6164).
 */
export function usableSpan({ first, last }: Pick<AddressRange, 'first' | 'last'>): AddressSpan {
  const network = networkOf(first);
  const { family } = network;
  const from = ipNumber(first.slice(0, first.indexOf('/')));
  const to = ipNumber(last);
  if (network.to - network.from < 2n) return { family, from, to };
  return {
    family,
    from: from === network.from ? from + 1n : from,
    to: to === network.to && family === 'ipv4' ? to - 1n : to,
  };
}

/** Parsing dominates the cost of a lookup, and ranges are immutable. */
const spans = new WeakMap<AddressRange, AddressSpan>();

/** Returns the range from which a valid address can be allocated. */
export function rangeOf(ranges: readonly AddressRange[], ip: string): AddressRange | undefined {
  const family = isIpv6(ip) ? 'ipv6' : 'ipv4';
  const value = ipNumber(ip);
  return ranges.find((range) => {
    const span = spans.getOrInsertComputed(range, usableSpan);
    return span.family === family && span.from <= value && value <= span.to;
  });
}
