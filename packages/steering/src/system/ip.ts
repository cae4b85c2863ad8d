/** Parses and compares IP addresses and networks. */
import { addressBytes, canonicalIp, ipFromBytes } from '@flotilla/shared';

export interface Cidr {
  /** The IP address in canonical form. */
  readonly ip: string;
  readonly prefix: number;
}

export function isV6(ip: string): boolean {
  return ip.includes(':');
}

/** The network that contains only this address. */
export function hostCidr(ip: string): Cidr {
  return { ip, prefix: isV6(ip) ? 128 : 32 };
}

/** Parses an address with a prefix length. The text must already be validated. */
export function parseCidr(text: string): Cidr {
  const [ip = '', prefix] = text.split('/');
  return { ip: canonicalIp(ip) ?? ip, prefix: Number(prefix) };
}

function maskedBytes({ ip, prefix }: Cidr): Buffer {
  const bytes = addressBytes(ip);
  for (const [at, byte] of bytes.entries()) bytes[at] = byte & (0xff00 >> Math.min(8, Math.max(0, prefix - 8 * at)));
  return bytes;
}

/** Clears the host bits. */
export function networkOf(cidr: Cidr): Cidr {
  return { ip: ipFromBytes(maskedBytes(cidr)), prefix: cidr.prefix };
}

export function contains(network: Cidr, ip: string): boolean {
  return isV6(network.ip) === isV6(ip) && maskedBytes(network).equals(maskedBytes({ ip, prefix: network.prefix }));
}

export function isLinkLocal(ip: string): boolean {
  return /^fe[89ab].:/.test(ip);
}

export function macBytes(mac: string): Buffer {
  return Buffer.from(mac.replaceAll(':', ''), 'hex');
}

export function macFromBytes(bytes: Buffer): string {
  return bytes.toString('hex').replace(/..(?!$)/g, '$&:');
}
