/**
 * nftables can only forward a packet to an IP address, but a peer may be known only by its MAC address, or have no
 * address in the packet's family. Such a peer gets a placeholder next hop with a permanent neighbor entry. The
 * placeholder never appears in a packet.
 */
import { ipFromBytes } from '@flotilla/shared';
import { hostCidr, macBytes } from '../system/ip.ts';
import type { Neighbor, Routing } from '../system/machine.ts';

/** Derives a placeholder next hop from a MAC address: in 240.0.0.0/4 (reserved) for IPv4, link-local for IPv6. */
export function nextHopFor(mac: string, linkIndex: number, isV6: boolean): Neighbor {
  const bytes = isV6
    ? [Buffer.from('fe800000000000000117', 'hex'), macBytes(mac)]
    : [Buffer.of(254), macBytes(mac).subarray(3)];
  return { ip: ipFromBytes(Buffer.concat(bytes)), mac, linkIndex };
}

export function routingFor(neighbors: readonly Neighbor[]): Routing {
  const routes = neighbors.map(({ ip, linkIndex }) => ({ type: 'link' as const, ...hostCidr(ip), linkIndex }));
  return { routes, neighbors, blackholes: [] };
}
