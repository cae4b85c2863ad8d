/** Converts IP addresses to the bytes that packets, DNS records and system calls use. */

/** Returns 4 bytes for IPv4 and 16 for IPv6, in network order. The address must be valid; a zone id is ignored. */
export function addressBytes(ip: string): Buffer {
  if (ip.includes('.') && !ip.includes(':')) return Buffer.from(groupBytes(ip));
  const [address = ''] = ip.split('%');
  const [head = '', tail = ''] = address.split('::');
  const tailBytes = groupBytes(tail);
  const bytes = Buffer.alloc(16);
  bytes.set(groupBytes(head));
  bytes.set(tailBytes, bytes.length - tailBytes.length);
  return bytes;
}

/** Converts hexadecimal groups that are separated by colons. The last group may be a dotted IPv4 address. */
function groupBytes(text: string): number[] {
  if (text === '') return [];
  return text.split(':').flatMap((group) => {
    if (group.includes('.')) return group.split('.').map(Number);
    const value = Number.parseInt(group, 16);
    return [value >> 8, value & 0xff];
  });
}
