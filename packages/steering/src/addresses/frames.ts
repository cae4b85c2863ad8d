/** Builds and parses the Ethernet frames that announce, probe and monitor virtual addresses. */
import { addressBytes, ipFromBytes } from '@flotilla/shared';
import { internetChecksum } from '../system/checksum.ts';
import { macBytes, macFromBytes } from '../system/ip.ts';

export const ETHER_TYPE_ARP = 0x0806;
export const ETHER_TYPE_IPV6 = 0x86dd;
export const [NEIGHBOR_SOLICITATION, NEIGHBOR_ADVERTISEMENT] = [135, 136];
/** The EtherType of frames between nodes. IEEE 802 reserves it for local use. */
export const ETHER_TYPE_NODE = 0x88b5;

const ALL_NODES = addressBytes('ff02::1');
const BROADCAST = macBytes('ff:ff:ff:ff:ff:ff');
const ETHERNET_HEADER_BYTES = 14;
const ETHERNET_MIN_BYTES = 60;

export function hex(text: string): Buffer {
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

export interface ArpSender {
  readonly mac: string;
  readonly ip: string;
  readonly isRequest: boolean;
}

export function arpSender(frame: Buffer): ArpSender | null {
  const sender = frame.subarray(ETHERNET_HEADER_BYTES + 8, ETHERNET_HEADER_BYTES + 18);
  if (sender.length < 10) return null;
  const isRequest = frame.readUInt16BE(ETHERNET_HEADER_BYTES + 6) === 1;
  return { mac: macFromBytes(sender.subarray(0, 6)), ip: ipFromBytes(sender.subarray(6)), isRequest };
}

/**
 * Builds an unsolicited neighbor advertisement (RFC 4861 sections 4.4 and 7.2.6). Hosts stop using a gateway whose
 * advertisement lacks the router flag.
 */
export function neighborAdvertisement(ip: string, mac: string, isRouter: boolean): Buffer {
  const [source, address] = [macBytes(mac), addressBytes(ip)];
  // The override flag is set, and the only option is the target link-layer address.
  const message = Buffer.concat([hex(`88 00 0000 ${isRouter ? 'a0' : '20'}000000`), address, hex('02 01'), source]);
  return discoveryFrame(mac, address, ALL_NODES, message);
}

/** Builds the solicitation of duplicate address detection, which changes no cache (RFC 4862 section 5.4.2). */
export function neighborProbe(ip: string, mac: string): Buffer {
  const message = Buffer.concat([hex('87 00 0000 00000000'), addressBytes(ip)]);
  return discoveryFrame(mac, Buffer.alloc(16), solicitedNodeGroup(ip), message);
}

/** The multicast group to which solicitations for an address are sent. */
export function solicitedNodeGroup(ip: string): Buffer {
  return Buffer.concat([addressBytes('ff02::1:ff00:0').subarray(0, 13), addressBytes(ip).subarray(13)]);
}

/** The target of a neighbor solicitation or advertisement. Null if the frame is truncated or comes from `ownMac`. */
export function discoveryTarget(frame: Buffer, ownMac: string): string | null {
  const target = frame.subarray(ETHERNET_HEADER_BYTES + 48, ETHERNET_HEADER_BYTES + 64);
  return target.length < 16 || macFromBytes(frame.subarray(6, 12)) === ownMac ? null : ipFromBytes(target);
}

function discoveryFrame(mac: string, source: Buffer, group: Buffer, message: Buffer): Buffer {
  const ethernet = [hex('3333'), group.subarray(12), macBytes(mac), hex('86dd')];
  const length = Buffer.of(0, message.length);
  // A hop limit of 255 proves that no router forwarded the packet.
  const header = [hex('60000000'), length, hex('3a ff')];
  const pseudoHeader = [source, group, hex('0000'), length, hex('0000003a')];
  message.writeUInt16BE(internetChecksum(Buffer.concat([...pseudoHeader, message])), 2);
  return Buffer.concat([...ethernet, ...header, source, group, message]);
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
