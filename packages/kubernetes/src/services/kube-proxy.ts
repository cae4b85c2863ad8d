/**
 * Plans the Services whose address Flotilla only holds, while kube-proxy forwards their traffic: which ports pass the
 * port filter of the address, and which Flotilla nodes may hold it.
 */
import type { AddressRequest } from '@flotilla/controlplane/provider';
import { canonicalIp, isCidr } from '@flotilla/shared';
import type { Membership } from '../membership.ts';
import type { Objects, TranslatorOptions } from '../translator.ts';
import { targetsOf } from './backend.ts';
import { proxyProtocolOf, sourceRangesOf } from './clients.ts';
import { conditionOf } from './endpoints.ts';
import { type Address, type Addressing, labelOf, portOwner } from './sharing.ts';
import type { EndpointSlice, Node, Service, ServicePort, SliceEndpoint, Warning } from './types.ts';

const SERVICE_LABEL = 'kubernetes.io/service-name';
const NODE_ID_MAX_CHARS = 63;
/** Each change of a listed pod is replicated, and reloads the rules of all nodes. */
const TARGETS_MAX_COUNT = 100;

type Family = AddressRequest['family'];
type Forwarding = NonNullable<AddressRequest['forwarding']>;

export class KubeProxyPlan {
  /** The Services that kube-proxy serves, with the reasons why some of their ports stay closed. */
  readonly services = new Map<Service, Map<ServicePort, Warning>>();
  readonly forwardings = new Map<Address, Forwarding>();
  readonly warnings = new Map<Service, Warning[]>();
  readonly #objects: Objects;
  /** The name of the Node of each Flotilla node that runs on one. */
  #machines: ReadonlyMap<string, string> = new Map();
  #slices: ReadonlyMap<string, readonly EndpointSlice[]> | undefined;

  constructor(assigned: ReadonlyMap<Service, Addressing>, objects: Objects, options: TranslatorOptions) {
    this.#objects = objects;
    const wanted = [...assigned].filter(([service]) => targetsOf(service, options) === 'kube-proxy');
    if (wanted.length === 0) return;
    const nodePorts = nodePortUsers(objects);
    this.#machines = machinesOf(options.membership?.nodes ?? [], objects.list<Node>('Node'));
    for (const [service, { addresses }] of wanted) {
      const obstacle = obstacleOf(service, addresses);
      if (obstacle === undefined) this.services.set(service, closedPorts(service, nodePorts));
      else this.#warn(service, 'KubeProxyNotUsed', `Flotilla proxies this Service to its pods, because ${obstacle}.`);
    }
    for (const address of new Set(wanted.flatMap(([, { addresses }]) => addresses))) this.#forward(address);
  }

  #forward(address: Address): void {
    const services = address.services.filter((service) => this.services.has(service));
    if (services.length === 0) return;
    const { family } = address.request;
    // Older Services narrow the choice first. One that would leave no node must not take the address from the others.
    let nodes: readonly string[] | undefined;
    for (const service of services) {
      const own = this.#nodesFor(service, family);
      const common = own.filter((id) => nodes?.includes(id) ?? true);
      if (common.length > 0) nodes = common;
      else this.#warn(service, 'NoEligibleNode', this.#noNodeMessage(own.length > 0));
    }
    if (services.length === address.services.length) nodes ??= [];
    // Flotilla does not probe the pods behind kube-proxy, so the report of the network plug-in decides.
    const connected = nodes?.filter((id) => this.#hasPodNetwork(id)) ?? [];
    if (connected.length > 0) nodes = connected;
    const ports = services.flatMap((service) => this.#portsOf(service, family, nodes ?? []));
    this.forwardings.set(address, { ports, ...(nodes && { nodes }) });
  }

  #hasPodNetwork(id: string): boolean {
    const conditions =
      this.#objects.get<Node>('Node', undefined, this.#machines.get(id) ?? '')?.status?.conditions ?? [];
    return !conditions.some(({ type, status }) => type === 'NetworkUnavailable' && status === 'True');
  }

  /** `nodes` are those that may hold the address. */
  #portsOf(service: Service, family: Family, nodes: readonly string[]): Forwarding['ports'] {
    const machines = new Set(nodes.map((id) => this.#machines.get(id)));
    const isUsable = (pod: SliceEndpoint): boolean =>
      ['ready', 'serving'].includes(conditionOf(pod)) &&
      (service.spec?.externalTrafficPolicy !== 'Local' || machines.has(pod.nodeName));
    const servedNames = this.#slicesOf(service, family)
      .filter(({ endpoints }) => endpoints?.some(isUsable) === true)
      .flatMap(({ ports }) => ports?.map(({ name = '' }) => name) ?? []);
    const open = service.spec?.ports?.filter((port) => this.services.get(service)?.has(port) === false) ?? [];
    const allow = sourceRangesOf(service).allow?.filter(
      (range) => isNetwork(range) && range.includes(':') === (family === 'ipv6'),
    );
    const targets = this.#podIpsOf(service, family);
    const groups = Map.groupBy(open, ({ name = '' }) => !servedNames.includes(name));
    return Array.from(groups, ([isIdle, ports]) => {
      const numbers = (wanted: string): number[] =>
        ports.flatMap(({ port, protocol = 'TCP' }) => (protocol === wanted ? port : []));
      const limit = isIdle ? { isIdle } : targets && { targets };
      return { tcp: numbers('TCP'), udp: numbers('UDP'), ...(allow && { allow }), ...limit };
    });
  }

  /**
   * Pods that are not ready yet count, so that the rules are there before kube-proxy uses them. So do those on other
   * Nodes, to which kube-proxy sends clients within the cluster even with the policy `Local`.
   */
  #podIpsOf(service: Service, family: Family): string[] | undefined {
    const pods = this.#slicesOf(service, family).flatMap(({ endpoints }) => endpoints ?? []);
    const ips = new Set(pods.flatMap(({ addresses }) => canonicalIp(addresses[0] ?? '') ?? []));
    const own = [...ips].filter((ip) => ip.includes(':') === (family === 'ipv6'));
    return own.length === 0 || own.length > TARGETS_MAX_COUNT ? undefined : own.sort();
  }

  #slicesOf({ metadata }: Service, family: Family): EndpointSlice[] {
    this.#slices ??= Map.groupBy(
      this.#objects.list<EndpointSlice>('EndpointSlice'),
      ({ metadata: { namespace, labels } }) => `${namespace}/${labels?.[SERVICE_LABEL]}`,
    );
    const slices = this.#slices.get(`${metadata.namespace}/${metadata.name}`) ?? [];
    return slices.filter(({ addressType }) => addressType.toLowerCase() === family);
  }

  /** Like kube-proxy, this uses terminating pods that still serve if there is nothing better. */
  #nodesFor(service: Service, family: Family): string[] {
    if (service.spec?.externalTrafficPolicy !== 'Local') return [...this.#machines.keys()];
    const pods = this.#slicesOf(service, family).flatMap(({ endpoints }) => endpoints ?? []);
    const nodesWith = (condition: string): string[] => {
      const names = new Set(pods.filter((pod) => conditionOf(pod) === condition).map(({ nodeName }) => nodeName));
      return [...this.#machines].flatMap(([id, name]) => (names.has(name) ? id : []));
    };
    const ready = nodesWith('ready');
    return ready.length > 0 ? ready : nodesWith('serving');
  }

  #noNodeMessage(hasOwnNodes: boolean): string {
    if (this.#machines.size === 0)
      return 'No Flotilla node runs on a Node of this cluster, so kube-proxy gets no traffic. Set flotilla.dev/targets to pods or node-ports.';
    if (hasOwnNodes)
      return 'The shared address is held where the pods of older Services are, and this Service has no ready pod there. Run the pods on the same Nodes, or set externalTrafficPolicy to Cluster.';
    return 'No Node that runs Flotilla has a ready pod of this Service. Run one there, or set externalTrafficPolicy to Cluster.';
  }

  #warn(service: Service, reason: string, message: string): void {
    this.warnings.getOrInsert(service, []).push({ reason, message });
  }
}

/** A Flotilla node runs on the Node that has one of its addresses, or else on the one that the chart named it after. */
function machinesOf(members: Membership['nodes'], nodes: readonly Node[]): Map<string, string> {
  const byHost = new Map<string, string>();
  const byId = new Map<string, string>();
  for (const { metadata, status } of nodes) {
    byId.set(metadata.name.replaceAll('.', '-').slice(0, NODE_ID_MAX_CHARS), metadata.name);
    for (const { address } of status?.addresses ?? []) byHost.set(canonicalIp(address) ?? address, metadata.name);
  }
  return new Map(
    members.flatMap(({ id, hosts }) => {
      const [name = byId.get(id)] = hosts.flatMap((host) => byHost.get(canonicalIp(host) ?? host) ?? []);
      return name === undefined ? [] : [[id, name]];
    }),
  );
}

/** Returns why a Service must be proxied although it asks for kube-proxy. */
function obstacleOf(service: Service, addresses: readonly Address[]): string | undefined {
  // Pods that trust a PROXY header would accept one that the client wrote.
  if (proxyProtocolOf(service) !== 'none') return 'kube-proxy cannot send the PROXY protocol. Remove that annotation';
  for (const { port, protocol = 'TCP' } of service.spec?.ports ?? []) {
    const [owner] = addresses.flatMap((address) => portOwner(address, service, port, protocol) ?? []);
    if (owner !== undefined)
      return `kube-proxy would take port ${port}/${protocol} of the shared address from the older ${labelOf(owner)}`;
  }
  return undefined;
}

/** Returns the port that each node port leads to, by number and protocol. */
function nodePortUsers(objects: Objects): Map<string, ServicePort> {
  const ports = objects.list<Service>('Service').flatMap(({ spec }) => spec?.ports ?? []);
  return new Map(ports.map((port) => [`${port.nodePort}/${port.protocol ?? 'TCP'}`, port]));
}

const isNetwork = (text: string): boolean => isCidr(text) && /^[\da-f.:/]+$/i.test(text);

function closedPorts(service: Service, nodePorts: ReadonlyMap<string, ServicePort>): Map<ServicePort, Warning> {
  const invalid = sourceRangesOf(service).allow?.find((range) => !isNetwork(range));
  const closed = new Map<ServicePort, Warning>();
  for (const declared of service.spec?.ports ?? []) {
    const { port, protocol = 'TCP' } = declared;
    const close = (reason: string, why: string): void =>
      void closed.set(declared, { reason, message: `Port ${port}/${protocol} is not served, because ${why}.` });
    if (invalid !== undefined) close('Rejected', `the source range "${invalid}" is not a network`);
    else if (protocol !== 'TCP' && protocol !== 'UDP') close('UnsupportedProtocol', 'only TCP and UDP are supported');
    // Until kube-proxy has the rules of this Service, those of the node port would get its clients.
    else if ((nodePorts.get(`${port}/${protocol}`) ?? declared) !== declared)
      close('PortConflict', 'it is also a node port. Use a port outside the range of node ports');
  }
  return closed;
}
