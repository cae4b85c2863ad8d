/** The interfaces on which the kernel engine receives packets, and those through which it reaches each backend. */
import type { KernelService } from '@flotilla/shared';
import { hostCidr } from '../system/ip.ts';
import { type Link, LOOPBACK_INDEX, linkFor, type Machine } from '../system/machine.ts';
import { isForwardingEnabled } from '../system/network.ts';
import type { BackendPath } from './service-rules.ts';

export interface Topology {
  readonly ingressLinks: readonly Pick<Link, 'name' | 'index'>[];
  readonly services: readonly ({ readonly service: KernelService } & Reachability)[];
}

interface Reachability {
  /**
   * The paths to the backends, or null if no rules can be built. A link that is down keeps them,
   * so a flap resets nothing.
   */
  readonly paths: readonly BackendPath[] | null;
  /** The reason why the kernel cannot serve the listener on this machine, or null if it can. */
  readonly obstacle: string | null;
}

export function forwardingObstacle(isRouted: boolean, isV6: boolean): string | null {
  if (!isRouted || isForwardingEnabled(isV6)) return null;
  const setting = isV6 ? 'net.ipv6.conf.all.forwarding' : 'net.ipv4.ip_forward';
  return `answers of the backends cannot pass this machine: sysctl ${setting} is 0`;
}

const isLocal = ({ addresses }: Machine, ip: string): boolean => addresses.some((address) => address.ip === ip);

/** Finds the link to a backend. `name` identifies the backend in messages. */
export function backendLink(
  machine: Machine,
  ip: string,
  name: string,
): { readonly device: Link | null; readonly obstacle: string | null } {
  if (isLocal(machine, ip)) return { device: null, obstacle: `backend ${name} is this machine itself` };
  const device = linkFor(machine, hostCidr(ip));
  if (device === null) return { device, obstacle: `backend ${name} is not in a network of this machine` };
  return { device, obstacle: device.isUp ? null : `interface ${device.name} of backend ${name} is down` };
}

/**
 * Finds the path to each backend. An unreachable one is an obstacle, because the other nodes send connections to it.
 * Unless the proxy can take over, the other backends keep their paths, since every node may have the same obstacle.
 */
function pathsOf({ backends, engine, isRouted, isV6 }: KernelService, machine: Machine): Reachability {
  const forwarding = forwardingObstacle(isRouted, isV6);
  if (forwarding !== null) return { paths: null, obstacle: forwarding };
  const paths: BackendPath[] = [];
  let obstacle: string | null = null;
  for (const { id, ip, port, slot, keepsOpen, takesNew } of backends) {
    const { device, obstacle: own } = backendLink(machine, ip, `${id} (${ip})`);
    // If this machine is a backend, rules would intercept the packets that other nodes forward to it.
    if (device === null && (engine === 'auto' || isLocal(machine, ip))) return { paths: null, obstacle: own };
    obstacle ??= own;
    if (device !== null && (keepsOpen || takesNew)) paths.push({ slot, ip, port, device });
  }
  return { paths, obstacle };
}

/**
 * Computes the topology. Interfaces without a network, such as the host side of a container,
 * get no ingress chain unless named.
 */
export function topologyOf(machine: Machine, services: readonly KernelService[], named: readonly string[]): Topology {
  const names = new Set([...named, ...machine.networks.map(({ linkName }) => linkName)]);
  return {
    ingressLinks: machine.links.flatMap(({ name, index }) =>
      names.has(name) && index !== LOOPBACK_INDEX ? [{ name, index }] : [],
    ),
    services: services.map((service) => ({ service, ...pathsOf(service, machine) })),
  };
}
