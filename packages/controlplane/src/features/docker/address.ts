/** Selects the address at which the nodes reach a container. */
import { BlockList } from 'node:net';
import { networkInterfaces } from 'node:os';
import { formatHostPort, isIpv6 } from '@flotilla/shared';
import type { ContainerSummary, Network, PortBinding } from './engine.ts';
import { ContainerError, type ContainerPort, type Labels, PROJECT_LABEL, quote } from './labels.ts';

export interface Host {
  /** The address of the engine's machine. If it is set, containers are reached through their published ports. */
  readonly address: string | null;
  /** Whether this node has an interface in the subnet of an address. */
  readonly isOnLink: (ip: string) => boolean;
  /** The Compose container in which this node runs, if any. */
  readonly self?: ContainerSummary | undefined;
  /** The networks of the engine by name, as far as they are known. */
  readonly networks?: ReadonlyMap<string, Network>;
}

export interface ContainerAddress {
  /** IP:PORT. */
  readonly address: string;
  /** True if only the engine's machine can reach the address. */
  readonly isOnBridge: boolean;
}

/** Returns a test for whether a container has an address of this node's current interfaces. */
export function hasLocalAddress(): (container: ContainerSummary) => boolean {
  const interfaces = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const own = new Set(interfaces.map(({ address }) => address));
  return ({ NetworkSettings }) =>
    Object.values(NetworkSettings?.Networks ?? {}).some((network) =>
      own.has(network?.IPAddress || network?.GlobalIPv6Address || ''),
    );
}

/**
 * Throws a `ContainerError` if a container belongs to another Compose project and shares no network with this node,
 * unless it is reached through a published port or names a routed network in full.
 */
export function checkProject({ Labels }: ContainerSummary, owner: ContainerSummary, { self, address }: Host): void {
  const project = Labels?.[PROJECT_LABEL];
  if (self === undefined || project === undefined || project === self.Labels?.[PROJECT_LABEL]) return;
  const named = Labels?.['flotilla.network'];
  if (owner.HostConfig?.NetworkMode === 'host' || (address !== null && named === undefined)) return;
  const own = Object.keys(self.NetworkSettings?.Networks ?? {});
  const networks = Object.keys(owner.NetworkSettings?.Networks ?? {});
  if (networks.some((name) => own.includes(name) || (name === named && !name.startsWith(`${project}_`)))) return;
  throw new ContainerError(
    `it belongs to the Compose project ${quote(project)} and shares no network with this node. If this cluster should serve it, connect it to a network of the nodes`,
  );
}

/** Returns the `isOnLink` function for the current interfaces of this node. */
export function localSubnets(): Host['isOnLink'] {
  const subnets = new BlockList();
  for (const { address, cidr, internal } of Object.values(networkInterfaces()).flatMap((list) => list ?? [])) {
    if (cidr !== null && !internal) subnets.addSubnet(address, Number(cidr.split('/')[1]), familyOf(address));
  }
  return (ip) => subnets.check(ip, familyOf(ip));
}

/**
 * Returns the address, or throws a `ContainerError`. `owner` is the container whose network namespace is used: the container
 * itself, unless it has the network mode `container:ID`.
 */
export function addressOf(
  container: ContainerSummary,
  owner: ContainerSummary,
  labels: Labels,
  host: Host,
): ContainerAddress {
  const port = labels.port ?? onlyPort(container);
  if (owner.HostConfig?.NetworkMode === 'host') {
    if (host.address === null)
      throw new ContainerError('it uses the network of the host. Start the node with --docker-address');
    return { address: formatHostPort({ host: host.address, port: port.number }), isOnBridge: false };
  }
  if (host.address !== null && labels.networks.length === 0)
    return { address: publishedAddress(owner, port, host.address), isOnBridge: false };
  const { name, ip } = attachmentOf(owner, labels.networks, host);
  const network = host.networks?.get(name);
  // If the engine does not reveal its networks, only the label can show that one is shared.
  const isOnBridge = network === undefined ? labels.networks.length === 0 : isPrivateBridge(network);
  return { address: formatHostPort({ host: ip, port: port.number }), isOnBridge };
}

/**
 * Whether only the engine's own machine can reach the addresses of this network. That is true of a bridge with address
 * translation, which is Docker's default. A bridge without it is assumed to be routed from other machines.
 */
function isPrivateBridge({ Driver, Options }: Network): boolean {
  const option = (name: string): string | undefined => Options?.[`com.docker.network.bridge.${name}`];
  return Driver === 'bridge' && option('enable_ip_masquerade') !== 'false' && option('gateway_mode_ipv4') !== 'routed';
}

function onlyPort({ Ports }: ContainerSummary): ContainerPort {
  const ports = new Set((Ports ?? []).filter(({ Type }) => Type === 'tcp').map(({ PrivatePort }) => PrivatePort));
  const [number] = ports;
  if (number === undefined || ports.size > 1)
    throw new ContainerError(`it exposes ${ports.size} TCP ports. Select a port with the label flotilla.port`);
  return { number, protocol: 'tcp' };
}

function publishedAddress({ Ports }: ContainerSummary, port: ContainerPort, hostAddress: string): string {
  const bindings = (Ports ?? []).filter(
    ({ PrivatePort, Type, PublicPort = 0 }) => PrivatePort === port.number && Type === port.protocol && PublicPort > 0,
  );
  // The engine lists bindings in random order, and can assign different ephemeral ports to IPv4 and IPv6.
  const usable = bindings
    .flatMap((binding) => {
      const ip = reachableIp(binding, hostAddress);
      return ip === null ? [] : [{ host: ip, port: binding.PublicPort ?? 0 }];
    })
    .toSorted((a, b) => a.port - b.port || a.host.localeCompare(b.host));
  const best = usable.find(({ host }) => host === hostAddress) ?? usable[0];
  if (best !== undefined) return formatHostPort(best);

  const [other] = bindings;
  throw new ContainerError(
    other === undefined
      ? `its port ${port.number} is not published. Publish it, or set flotilla.network to a network that all nodes reach`
      : `its port ${port.number} is published only on ${other.IP}. Publish it on ${hostAddress}, so that all nodes reach it`,
  );
}

function reachableIp({ IP = '' }: PortBinding, hostAddress: string): string | null {
  if (IP === '' || IP === hostAddress || IP === (isIpv6(hostAddress) ? '::' : '0.0.0.0')) return hostAddress;
  const isSpecific = IP !== '0.0.0.0' && IP !== '::';
  return isSpecific && (!isLoopback(IP) || isLoopback(hostAddress)) ? IP : null;
}

function attachmentOf({ NetworkSettings }: ContainerSummary, wanted: readonly string[], host: Host) {
  const attached = Object.entries(NetworkSettings?.Networks ?? {})
    .map(([name, network]) => ({ name, ip: network?.IPAddress || network?.GlobalIPv6Address || '' }))
    .filter(({ ip }) => ip !== '')
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const names = attached.map(({ name }) => quote(name)).join(', ');
  if (attached.length === 0) throw new ContainerError('it has no IP address. Connect it to a network of the nodes');

  if (wanted[0] !== undefined) {
    const named = attached.find(({ name }) => wanted.includes(name));
    if (named !== undefined) return named;
    throw new ContainerError(`it is not in the network ${quote(wanted[0])}. Set flotilla.network to one of ${names}`);
  }
  const shared = attached.length === 1 ? attached[0] : attached.find(({ ip }) => host.isOnLink(ip));
  if (shared !== undefined) return shared;
  throw new ContainerError(`this node is in none of its networks. Set flotilla.network to one of ${names}`);
}

function isLoopback(ip: string): boolean {
  return ip === '::1' || ip.startsWith('127.');
}

function familyOf(ip: string): 'ipv4' | 'ipv6' {
  return isIpv6(ip) ? 'ipv6' : 'ipv4';
}
