/** Converts IP addresses to the bytes that packets, DNS records and system calls use, and back. */
import { canonicalIp } from './address.ts';

const DOT = 0x2e;
const ZERO = 0x30;

/** Returns 4 bytes for IPv4 and 16 for IPv6, in network order. The address must be valid; a zone id is ignored. */
export function addressBytes(ip: string): Buffer {
  if (!ip.includes(':')) return writeIpv4(Buffer.alloc(4), 0, ip);
  const bytes = Buffer.alloc(16);
  const zone = ip.indexOf('%');
  const groups = (zone < 0 ? ip : ip.slice(0, zone)).split(':');
  let at = 0;
  let gap = -1;
  for (const group of groups) {
    if (group === '') gap = gap < 0 ? at : gap;
    else if (group.includes('.')) {
      writeIpv4(bytes, at, group);
      at += 4;
    } else at = bytes.writeUInt16BE(Number.parseInt(group, 16), at);
  }
  if (gap < 0) return bytes;
  // Move the groups after `::` to the end.
  const tailStart = bytes.length - (at - gap);
  bytes.copyWithin(tailStart, gap, at);
  for (let index = gap; index < tailStart; index++) bytes[index] = 0;
  return bytes;
}

/** Returns the canonical text of a 4-byte or 16-byte address. */
export function ipFromBytes(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join('.');
  const text = Buffer.from(bytes)
    .toString('hex')
    .replace(/.{4}(?!$)/g, '$&:');
  return canonicalIp(text) ?? text;
}

/** Parses without allocating, because access lists have thousands of addresses and are parsed on a proxy thread. */
function writeIpv4(bytes: Buffer, start: number, ip: string): Buffer {
  for (let index = 0, at = start; index < ip.length; index++) {
    const code = ip.charCodeAt(index);
    if (code === DOT) at++;
    else bytes[at] = (bytes[at] as number) * 10 + code - ZERO;
  }
  return bytes;
}
