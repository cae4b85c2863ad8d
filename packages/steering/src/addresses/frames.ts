/** Builds and parses the Ethernet frames that announce, probe and monitor virtual addresses. */
import { addressBytes } from '@flotilla/shared';
import { internetChecksum } from '../system/checksum.ts';
import { ipFromBytes, macBytes, macFromBytes } from '../system/ip.ts';

export const ETHER_TYPE_ARP = 0x0806;
/** The EtherType of frames between nodes. IEEE 802 reserves it for local use. */
export const ETHER_TYPE_NODE = 0x88b5;

const ALL_NODES = addressBytes('ff02::1');
const BROADCAST = macBytes('ff:ff:ff:ff:ff:ff');
const ETHERNET_HEADER_BYTES = 14;
const ETHERNET_MIN_BYTES = 60;

function hex(text: string): Buffer {
  return Buffer.from(text.replaceAll(' ', ''), 'hex');
}

function broadcast(mac: string, etherType: number, ...payload: Buffer[]): Buffer {
  const frame = Buffer.concat([BROADCAST, macBytes(mac), Buffer.of(etherType >> 8, etherType & 0xff), ...payload]);
  return Buffer.concat([frame], Math.max(frame.length, ETHERNET_MIN_BYTES));
}

function arpRequest(mac: string, senderIp: string, targetIp: string): Buffer {
  // Hardware type Ethernet, protocol IPv4, address lengths 6 and 4, operation "request".
  const header = hex('0001 0800 06 04 0001');
  const addresses = [macBytes(mac), addressBytes(senderIp), Buffer.alloc(6), addressBytes(targetIp)];
  return broadcast(mac, ETHER_TYPE_ARP, header, ...addresses);
}

/** Builds a gratuitous ARP request (RFC 5227 section 2.3). */
export function gratuitousArp(ip: string, mac: string): Buffer {
  return arpRequest(mac, ip, ip);
}

/** Builds an ARP probe, which detects a conflict without changing any ARP cache (RFC 5227 section 2.1.1). */
export function arpProbe(ip: string, mac: string): Buffer {
  return arpRequest(mac, '0.0.0.0', ip);
}

export function arpSender(frame: Buffer): { readonly mac: string; readonly ip: string } | null {
  const sender = frame.subarray(ETHERNET_HEADER_BYTES + 8, ETHERNET_HEADER_BYTES + 18);
  return sender.length < 10 ? null : { mac: macFromBytes(sender.subarray(0, 6)), ip: ipFromBytes(sender.subarray(6)) };
}

/**
 * Builds an unsolicited neighbor advertisement (RFC 4861 sections 4.4 and 7.2.6). Hosts stop using a gateway whose
 * advertisement lacks the router flag.
 */
export function neighborAdvertisement(ip: string, mac: string, isRouter: boolean): Buffer {
  const [source, address] = [macBytes(mac), addressBytes(ip)];
  const ethernet = [hex('333300000001'), source, hex('86dd')];
  // IPv6 header: 32 bytes of ICMPv6, and a hop limit of 255, which proves that no router forwarded the packet.
  const header = hex('60000000 0020 3a ff');
  // The override flag is set, and the only option is the target link-layer address.
  const message = Buffer.concat([hex(`88 00 0000 ${isRouter ? 'a0' : '20'}000000`), address, hex('02 01'), source]);
  const pseudoHeader = [address, ALL_NODES, hex('00000020 0000003a')];
  message.writeUInt16BE(internetChecksum(Buffer.concat([...pseudoHeader, message])), 2);
  return Buffer.concat([...ethernet, header, address, ALL_NODES, message]);
}

/**
 * Builds a frame for other nodes. A `beacon` carries any virtual address of the interface, which distinguishes this
 * network from other networks and other clusters. A `claim` carries an address that the sender holds.
 */
export function nodeFrame(kind: 'beacon' | 'claim', ip: string, mac: string): Buffer {
  return broadcast(mac, ETHER_TYPE_NODE, Buffer.from(`${kind} ${ip}\0`));
}

/** The kind and the address of a `nodeFrame`, separated by a space. */
export function nodeFrameText(frame: Buffer): string {
  return frame.toString('latin1', ETHERNET_HEADER_BYTES).split('\0')[0] ?? '';
}
