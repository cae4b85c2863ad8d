/** The interfaces on which the kernel engine receives packets, and those through which it reaches each backend. */
import type { KernelService } from '@flotilla/shared';
import { hostCidr } from '../system/ip.ts';
import { type Link, LOOPBACK_INDEX, linkFor, type Machine } from '../system/machine.ts';
import { isForwardingEnabled } from '../system/network.ts';
import type { Way } from './service-rules.ts';

export interface Topology {
  readonly entrances: readonly Pick<Link, 'name' | 'index'>[];
  readonly services: readonly ({ readonly service: KernelService } & Paths)[];
}

interface Paths {
  /** Null if no rules can be made. They stay while a link is only down, so that a short loss of carrier resets nothing. */
  readonly ways: readonly Way[] | null;
  /** Why the kernel cannot serve the listener on this machine. */
  readonly obstacle: string | null;
}

/** All backends must be reachable, because the other nodes send connections to all of them. */
function pathsOf({ backends, isRouted, isV6 }: KernelService, machine: Machine): Paths {
  const none = (obstacle: string): Paths => ({ ways: null, obstacle });
  if (isRouted && !isForwardingEnabled(isV6)) {
    const setting = isV6 ? 'net.ipv6.conf.all.forwarding' : 'net.ipv4.ip_forward';
    return none(`answers of the backends cannot pass this machine: sysctl ${setting} is 0`);
  }
  const ways: Way[] = [];
  let obstacle: string | null = null;
  for (const { id, ip, port, slot, keepsOpen, takesNew } of backends) {
    if (machine.addresses.some((address) => address.ip === ip))
      return none(`backend ${id} (${ip}) is this machine itself`);
    const device = linkFor(machine, hostCidr(ip));
    if (device === null) return none(`backend ${id} (${ip}) is not in a network of this machine`);
    if (!device.isUp) obstacle ??= `interface ${device.name} of backend ${id} (${ip}) is down`;
    if (keepsOpen || takesNew) ways.push({ slot, ip, port, device });
  }
  return { ways, obstacle };
}

/** The host side of a container's interface has no network, so clients do not come through it. */
export function topologyOf(machine: Machine, services: readonly KernelService[], named: readonly string[]): Topology {
  const names = new Set([...named, ...machine.networks.map(({ linkName }) => linkName)]);
  return {
    entrances: machine.links.flatMap(({ name, index }) =>
      names.has(name) && index !== LOOPBACK_INDEX ? [{ name, index }] : [],
    ),
    services: services.map((service) => ({ service, ...pathsOf(service, machine) })),
  };
}
