/** Describes the keys that exceed a limit. Header values are often secrets, so they never leave the thread whole. */
import { hash } from 'node:crypto';
import { type FilterConfigOf, ipFromBytes, type LimitedKey } from '@flotilla/shared';
import { unmappedBytes } from '../../routing/cidr.ts';

/** A prefix of a shorter value would make the rest too easy to find from the hash. */
const PREFIXED_MIN_CHARS = 12;
const PREFIX_RATIO = 0.25;
const PREFIX_MAX_CHARS = 8;
const HASH_CHARS = 12;

export const ROUTE_KEY: LimitedKey = { type: 'route', value: '', sha256: null };

/** `value` is a byte string. */
export function describeHeader(value: string): LimitedKey {
  const length = value.length < PREFIXED_MIN_CHARS ? 0 : Math.min(PREFIX_MAX_CHARS, value.length * PREFIX_RATIO);
  const prefix = value.slice(0, Math.floor(length)).replace(/[^ -~]/g, '?');
  const sha256 = hash('sha256', Buffer.from(value, 'latin1'), 'hex').slice(0, HASH_CHARS);
  return { type: 'header', value: prefix, sha256 };
}

/** Returns the address, or the network in CIDR notation if several addresses share a budget. */
export function describeClient(ip: string, config: FilterConfigOf<'rate-limit'>): LimitedKey {
  const bytes = unmappedBytes(ip);
  if (bytes === null) return { type: 'client', value: 'unknown', sha256: null };
  const isIpv4 = bytes.length === 4;
  const bits = isIpv4 ? config.ipv4PrefixBits : config.ipv6PrefixBits;
  const masked = bytes.map((byte, at) => byte & (0xff00 >> Math.max(0, Math.min(8, bits - 8 * at))));
  const address = ipFromBytes(masked);
  return { type: 'client', value: bits === 8 * bytes.length ? address : `${address}/${bits}`, sha256: null };
}
