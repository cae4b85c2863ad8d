/**
 * nftables can pass a packet on only to an IP address, but another node may be known only by its MAC address, or have no address
 * of the packet's family. So it gets a stand-in address with a permanent neighbor entry. That address is never in a packet.
 */
import { hostCidr, ipFromBytes, macBytes } from '../system/ip.ts';
import type { Neighbor, Routing } from '../system/machine.ts';

/** From reserved space (240.0.0.0/4) or link-local. */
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
