/**
 * Encodes the PROXY protocol header for backends, in version 1 or 2 (haproxy.org, proxy-protocol.txt §2).
 *
 * The header identifies one client, so a connection that has sent it is never pooled.
 */
import { isIP, isIPv4 } from 'node:net';
import { addressBytes } from '@flotilla/shared';
import type { ProxiedAddresses } from '../base/connection.ts';

const SIGNATURE_V2 = '\r\n\r\n\0\r\nQUIT\n';
const VERSION_AND_PROXY = 0x21;
const VERSION_AND_LOCAL = 0x20;
const TCP4 = 0x11;
const TCP6 = 0x21;
/** The checksum and padding extensions apply only to the header that they arrived in, so they are not forwarded. */
const TLV_CRC32C = 0x03;
const TLV_NOOP = 0x04;
const TLV_HEAD_BYTES = 3;

/** Returns the header as a Latin-1 string, so that it can be sent in one write with the request. */
export function proxyHeader(version: 'v1' | 'v2', addresses: ProxiedAddresses): string {
  const { sourceAddress, destinationAddress, sourcePort, destinationPort } = addresses;
  const v4 = isIPv4(sourceAddress) && isIPv4(destinationAddress);
  const v6 = !v4 && isIP(sourceAddress) !== 0 && isIP(destinationAddress) !== 0;
  const [source, destination] = v6
    ? [mapped(sourceAddress), mapped(destinationAddress)]
    : [sourceAddress, destinationAddress];
  if (version === 'v1') {
    if (!v4 && !v6) return 'PROXY UNKNOWN\r\n';
    return `PROXY ${v4 ? 'TCP4' : 'TCP6'} ${source} ${destination} ${sourcePort} ${destinationPort}\r\n`;
  }
  if (!v4 && !v6) return SIGNATURE_V2 + bytes([VERSION_AND_LOCAL, 0, 0, 0]);
  const pack = (address: string): string => addressBytes(address).toString('latin1');
  const addressBlock = pack(source) + pack(destination) + word(sourcePort) + word(destinationPort);
  const body = addressBlock + forwardedExtensions(addresses.extensions);
  return SIGNATURE_V2 + bytes([VERSION_AND_PROXY, v4 ? TCP4 : TCP6]) + word(body.length) + body;
}

/** Converts IPv4 to IPv4-mapped form, because both addresses in a header must have the same family. */
function mapped(address: string): string {
  return isIPv4(address) ? `::ffff:${address}` : address;
}

/** Returns the extensions to forward. The input must be well-formed. */
function forwardedExtensions(extensions: Buffer): string {
  let text = '';
  for (let offset = 0; offset < extensions.length; ) {
    const end = offset + TLV_HEAD_BYTES + extensions.readUInt16BE(offset + 1);
    const type = extensions[offset];
    if (type !== TLV_CRC32C && type !== TLV_NOOP) text += extensions.toString('latin1', offset, end);
    offset = end;
  }
  return text;
}

function bytes(values: readonly number[]): string {
  return String.fromCharCode(...values);
}

function word(value: number): string {
  return bytes([value >> 8, value & 0xff]);
}
