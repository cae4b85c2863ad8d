/** Which interface of this machine a virtual address belongs on. */
import { readFileSync } from 'node:fs';
import { BlockList, isIPv6 } from 'node:net';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { canonicalIp } from '@flotilla/shared';

export interface Device {
  readonly name: string;
  /** Hardware address. */
  readonly link: string;
}

export const LOOPBACK: Device = { name: 'lo', link: '' };

export interface Place {
  readonly ip: string;
  readonly bits: number;
  readonly isV6: boolean;
}

export function placeOf(address: string): Place {
  const [ip = '', bits = ''] = address.split('/');
  return { ip, bits: Number(bits), isV6: isIPv6(ip) };
}

export type Devices = Readonly<NodeJS.Dict<NetworkInterfaceInfo[]>>;

/** Interfaces by name. Node.js lists an address with a label (`eth0:1`) as if that were an interface of its own. */
export function devicesHere(listed: Devices = networkInterfaces()): Devices {
  const devices: NodeJS.Dict<NetworkInterfaceInfo[]> = {};
  for (const [label, places = []] of Object.entries(listed)) {
    const name = label.split(':')[0] ?? label;
    devices[name] = [...(devices[name] ?? []), ...places];
  }
  return devices;
}

/** The one that is named, or the first whose network holds the address; null where there is none. */
export function findDevice(address: string, wanted: string | null, devices = devicesHere()): Device | null {
  const { ip, isV6 } = placeOf(address);
  const family = isV6 ? 'ipv6' : 'ipv4';
  for (const [name, places = []] of Object.entries(devices)) {
    const [first] = places;
    if (first === undefined || first.internal) continue;
    const holds = places.some((place) => {
      if (place.cidr === null || place.address === ip || (place.family === 'IPv6') !== isV6) return false;
      const network = new BlockList();
      network.addSubnet(place.address, placeOf(place.cidr).bits, family);
      return network.check(ip, family);
    });
    if (wanted === null ? holds : name === wanted) return { name, link: first.mac };
  }
  return null;
}

/** Whether this machine routes packets of others. */
export function forwards(isV6: boolean): boolean {
  return readFileSync(`/proc/sys/net/${isV6 ? 'ipv6/conf/all/forwarding' : 'ipv4/ip_forward'}`, 'utf8').trim() !== '0';
}

export function isOnDevice(address: string, device: string, devices = devicesHere()): boolean {
  const ip = canonicalIp(placeOf(address).ip);
  return devices[device]?.some((place) => place.address === ip) === true;
}
