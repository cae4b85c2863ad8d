/** Ethernet frames that tell all neighbours to which hardware address they are to send the packets for an IP address. Pure. */
import { addressBytes } from '@flotilla/shared/runtime';

const ALL_NODES = addressBytes('ff02::1');

/** An ARP request for the sender's own address (RFC 5227 section 2.3). */
export function arpAnnouncement(ip: string, link: string): Buffer {
  const [own, address] = [hex(link), addressBytes(ip)];
  const ethernet = [hex('ff:ff:ff:ff:ff:ff'), own, hex('0806')];
  // Ethernet, IPv4, the lengths of their addresses, a request.
  const header = hex('0001 0800 06 04 0001');
  return Buffer.concat([...ethernet, header, own, address, hex('00:00:00:00:00:00'), address]);
}

/** Unsolicited (RFC 4861 sections 4.4 and 7.2.6). `isRouter`: hosts stop using a gateway that does not say so. */
export function neighborAdvertisement(ip: string, link: string, isRouter: boolean): Buffer {
  const [own, address] = [hex(link), addressBytes(ip)];
  const ethernet = [hex('33:33:00:00:00:01'), own, hex('86dd')];
  // 32 bytes of ICMPv6, and the hop limit that proves that no router has passed it on.
  const header = hex('60000000 0020 3a ff');
  // With the override flag, and the hardware address as its one option.
  const message = Buffer.concat([hex(`88 00 0000 ${isRouter ? 'a0' : '20'}000000`), address, hex('02 01'), own]);
  const pseudoHeader = [address, ALL_NODES, hex('00000020 0000003a')];
  message.writeUInt16BE(checksum(Buffer.concat([...pseudoHeader, message])), 2);
  return Buffer.concat([...ethernet, header, address, ALL_NODES, message]);
}

function hex(text: string): Buffer {
  return Buffer.from(text.replace(/[ :]/g, ''), 'hex');
}

/** RFC 1071, of an even number of bytes. */
function checksum(bytes: Buffer): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) sum += bytes.readUInt16BE(at);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
