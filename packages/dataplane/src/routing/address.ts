/**
 * Normalizes client addresses, so that hashing, pinning and per-client limits do not depend on the socket type or proxy
 * that reported an address.
 */
import { unmappedBytes } from './cidr.ts';

const GROUP_COUNT = 8;
/** An IPv6 client typically controls a whole /64, which is four groups. */
const CLIENT_GROUP_COUNT = 4;

/** Converts an IPv4-mapped address to IPv4, and other IPv6 to RFC 5952 form. Returns invalid input unchanged. */
export function canonicalAddress(ip: string): string {
  if (!ip.includes(':')) return ip;
  const bytes = unmappedBytes(ip);
  return bytes === null ? ip : addressText(bytes);
}

/** Formats a 4-byte or 16-byte address. */
export function addressText(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join('.');
  // The URL parser produces the canonical IPv6 form.
  return new URL(`http://[${groups(bytes, GROUP_COUNT)}]/`).hostname.slice(1, -1);
}

/** Returns the key for per-client limits: an IPv4 address, or the /64 of an IPv6 address. */
export function clientNetwork(ip: string): string {
  if (!ip.includes(':')) return ip;
  const bytes = unmappedBytes(ip);
  if (bytes === null) return ip;
  return bytes.length === 4 ? bytes.join('.') : `${groups(bytes, CLIENT_GROUP_COUNT)}::/64`;
}

function groups(bytes: Uint8Array, count: number): string {
  const texts: string[] = [];
  for (let index = 0; index < count; index++)
    texts.push((((bytes[2 * index] as number) << 8) | (bytes[2 * index + 1] as number)).toString(16));
  return texts.join(':');
}
