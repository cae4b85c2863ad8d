/** Converts IP addresses to the bytes that packets, records and system calls use. */
import { isIPv4 } from 'node:net';
import { canonicalIp } from '../schema/address.ts';

/** `text` must be a valid IP address. */
export function addressBytes(text: string): Buffer {
  if (isIPv4(text)) return Buffer.from(text.split('.').map(Number));
  // The canonical form has no dotted IPv4 suffix and at most one `::`.
  const [head = '', tail] = (canonicalIp(text) ?? '::').split('::');
  const groups = (part: string | undefined): number[] =>
    part === undefined || part === '' ? [] : part.split(':').map((group) => Number.parseInt(group, 16));
  const [first, last] = [groups(head), groups(tail)];
  const words = [...first, ...Array<number>(8 - first.length - last.length).fill(0), ...last];
  return Buffer.from(words.flatMap((word) => [word >> 8, word & 0xff]));
}
