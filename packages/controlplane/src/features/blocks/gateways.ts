/** Finds the gateway of this node's container. Docker's proxy for published ports connects from that address. */
import { existsSync, readFileSync } from 'node:fs';
import { endianness } from 'node:os';
import { join } from 'node:path';
import { type Network, networksOverlap, parseNetwork } from '@flotilla/shared';

/** Returns none outside a container, and in one that uses the network of its host. */
export function containerGateways(root = '/'): Network[] {
  if (!existsSync(join(root, '.dockerenv'))) return [];
  const read = (path: string): string => readOrEmpty(join(root, path));
  const rows = (path: string): string[][] =>
    read(path)
      .split('\n')
      .map((line) => line.trim().split(/\s+/));
  const ipv4 = rows('proc/net/route').flatMap(([device = '', destination, gateway = '']) => {
    const bytes = Buffer.from(gateway, 'hex');
    return destination === '00000000'
      ? { device, ip: (endianness() === 'LE' ? bytes.toReversed() : bytes).join('.') }
      : [];
  });
  const ipv6 = rows('proc/net/ipv6_route').flatMap((row) =>
    row[1] === '00' ? { device: row[9] ?? '', ip: row[4]?.match(/.{4}/g)?.join(':') ?? '' } : [],
  );
  // One end of a veth pair has the index of the other as its link, whereas a device of the host has its own.
  const isVirtual = (device: string): boolean =>
    read(`sys/class/net/${device}/iflink`) !== read(`sys/class/net/${device}/ifindex`);
  return [...ipv4, ...ipv6]
    .flatMap(({ device, ip }) => (isVirtual(device) ? (parseNetwork(ip) ?? []) : []))
    .filter(({ words }) => words.some((word) => word !== 0));
}

/** Returns those addresses or networks that contain one of the gateways. */
export function withGateway(clients: readonly string[], gateways: readonly Network[]): string[] {
  return clients.filter((client) => {
    const network = parseNetwork(client);
    return network !== null && gateways.some((gateway) => networksOverlap(gateway, network));
  });
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    // The kernel may lack IPv6, and a sandbox may hide these files.
    return '';
  }
}
