/**
 * Reads and changes links, addresses, routes, neighbors and routing rules: see rtnetlink(7).
 *
 * Everything that a node adds carries its tag, so that it is recognized after a restart and nothing else is ever
 * changed. Virtual addresses are deprecated host addresses without a prefix route. So they never become the primary
 * address of a network (deleting that also deletes the secondary ones), are not chosen as a source address, and do not
 * affect the network's route.
 */
import { crc32 } from 'node:zlib';
import { addressBytes, ipFromBytes } from '@flotilla/shared';
import { type Cidr, hostCidr, isV6, macBytes, macFromBytes } from './ip.ts';
import {
  type Address,
  type Blackhole,
  type Link,
  LOOPBACK_INDEX,
  type Neighbor,
  type Route,
  type Routing,
} from './machine.ts';
import { attribute, dump, type Message, NLM_F, parseAttributes, request, stringOf, u32 } from './netlink.ts';

/** The base message type of each kind of object. Add `NEW`, `DELETE` or `GET` to it. */
const RTM = { link: 16, address: 20, route: 24, neighbor: 28, rule: 32 } as const;
const [NEW, DELETE, GET] = [0, 1, 2];
const [AF_INET, AF_INET6] = [2, 10];
const IFLA = { mac: 1, name: 3, families: 26 } as const;
const IFA = { address: 1, local: 2, lifetimes: 6, flags: 8, metric: 9 } as const;
const IFA_F = { noDad: 0x2, dadFailed: 0x8, deprecated: 0x20, tentative: 0x40, noPrefixRoute: 0x200 } as const;
const RTA = { destination: 1, link: 4, metric: 6 } as const;
const NDA = { ip: 1, mac: 2, protocol: 12 } as const;
const FRA = { source: 2, input: 3, priority: 6, protocol: 21, ipProtocol: 22, sourcePorts: 23 } as const;
/** The routing table, scope and kernel route type for each kind of route. */
const ROUTE_TYPES = { local: { table: 255, scope: 254, type: 2 }, link: { table: 254, scope: 253, type: 1 } } as const;
const RT_SCOPE_LINK = 253;
const IFF_UP_RUNNING = 0x41;
const ARPHRD_ETHER = 1;
const IFLA_INET6_CONF = 2;
const DEVCONF = { forwarding: 0, dadTransmits: 6, disableIpv6: 26, acceptDad: 27 } as const;
const NUD_PERMANENT = 0x80;
const NTF_USE = 0x1;
const FR_ACT_BLACKHOLE = 6;
const IPPROTO_TCP = 6;
const FOREVER = 0xffff_ffff;
/** The longest lease. A leftover address without a tag is recognized by a lifetime of at most this. */
const LIFETIME_MAX_S = 60;

/**
 * The protocol number that marks steering's routes, neighbors and rules (`proto 117` in `ip route`). A leftover route
 * may also have it as its metric.
 */
const PROTOCOL = 117;

/** The netlink multicast groups for links, and for the addresses, routes and rules of both families. */
export const ROUTE_EVENT_GROUPS = 0x1 | 0x10 | 0x40 | 0x80 | 0x100 | 0x400 | 0x4_0000;

/** The metric of a node's addresses and routes. It is so high that the machine's own routes win. */
export function tagOf(node: string): number {
  return PROTOCOL * 2 ** 24 + (crc32(node) & 0xff_ffff);
}

/** The priority of a node's routing rules. They precede the main table, and differ between nodes on one machine. */
const rulePriority = (tag: number): number => 100 + (tag % 900);
const familyOf = (ip: string): number => (isV6(ip) ? AF_INET6 : AF_INET);
const numberOf = (value: Buffer | undefined): number => value?.readUInt32LE() ?? 0;

export function readLinks(): Link[] {
  return dump('route', RTM.link + GET, Buffer.alloc(16)).map((body) => {
    const attributes = parseAttributes(body, 16);
    const mac = body.readUInt16LE(2) === ARPHRD_ETHER ? attributes.get(IFLA.mac) : undefined;
    const ipv6 = parseAttributes(parseAttributes(attributes.get(IFLA.families)).get(AF_INET6)).get(IFLA_INET6_CONF);
    return {
      index: body.readUInt32LE(4),
      name: stringOf(attributes.get(IFLA.name)),
      mac: mac === undefined ? '' : macFromBytes(mac),
      isUp: (body.readUInt32LE(8) & IFF_UP_RUNNING) === IFF_UP_RUNNING,
      hasIpv6: ipv6?.readInt32LE(4 * DEVCONF.disableIpv6) === 0,
      isRouter: (ipv6?.readInt32LE(4 * DEVCONF.forwarding) ?? 0) !== 0,
      skipsDad: [DEVCONF.acceptDad, DEVCONF.dadTransmits].some((at) => (ipv6?.readInt32LE(4 * at) ?? 0) < 1),
    };
  });
}

function parseAddress(body: Buffer, tag: number): Address | null {
  const attributes = parseAttributes(body, 8);
  const bytes = attributes.get(IFA.local) ?? attributes.get(IFA.address);
  if (bytes === undefined || (body[0] !== AF_INET && body[0] !== AF_INET6)) return null;
  const flags = numberOf(attributes.get(IFA.flags));
  const validSeconds = attributes.get(IFA.lifetimes)?.readUInt32LE(4) ?? FOREVER;
  const isVirtual = (flags & IFA_F.deprecated) !== 0 && validSeconds <= LIFETIME_MAX_S;
  const isTagged = numberOf(attributes.get(IFA.metric)) === tag && validSeconds !== FOREVER;
  return {
    ip: ipFromBytes(bytes),
    prefix: body.readUInt8(1),
    linkIndex: body.readUInt32LE(4),
    owner: isTagged ? 'self' : isVirtual ? 'node' : 'machine',
    isTentative: (flags & IFA_F.tentative) !== 0,
    isDuplicate: (flags & IFA_F.dadFailed) !== 0,
  };
}

export function readAddresses(tag: number): Address[] {
  return dump('route', RTM.address + GET, Buffer.alloc(8)).flatMap((body) => parseAddress(body, tag) ?? []);
}

/**
 * Whether an event needs a reconciliation pass. This node's own lifetime extensions do not,
 * nor do the routes of other programs.
 */
export function isRelevantEvent({ type, body }: Message, tag: number): boolean {
  if (type === RTM.address + NEW) return parseAddress(body, tag)?.owner !== 'self';
  return (type !== RTM.route + NEW && type !== RTM.route + DELETE) || body[5] === PROTOCOL;
}

function readRoutes(family: number, tag: number): Route[] {
  const filter = Buffer.of(family, 0, 0, 0, 0, PROTOCOL, 0, 0, 0, 0, 0, 0);
  return dump('route', RTM.route + GET, filter).flatMap((body): Route[] => {
    const attributes = parseAttributes(body, 12);
    const [destination, metric] = [attributes.get(RTA.destination), numberOf(attributes.get(RTA.metric))];
    if (body[0] !== family || destination === undefined || (metric !== tag && metric !== PROTOCOL)) return [];
    const type = body[7] === ROUTE_TYPES.local.type ? 'local' : 'link';
    return [
      { type, ip: ipFromBytes(destination), prefix: body.readUInt8(1), linkIndex: numberOf(attributes.get(RTA.link)) },
    ];
  });
}

/** All resolved entries of the ARP and neighbor discovery caches. */
export function readNeighbors(): (Neighbor & { readonly isOurs: boolean })[] {
  return dump('route', RTM.neighbor + GET, Buffer.alloc(12)).flatMap((body) => {
    const attributes = parseAttributes(body, 12);
    const [ip, mac] = [attributes.get(NDA.ip), attributes.get(NDA.mac)];
    if (ip === undefined || mac === undefined || (body[0] !== AF_INET && body[0] !== AF_INET6)) return [];
    const isOurs = attributes.get(NDA.protocol)?.[0] === PROTOCOL;
    return [{ ip: ipFromBytes(ip), mac: macFromBytes(mac), linkIndex: body.readUInt32LE(4), isOurs }];
  });
}

function readBlackholes(tag: number): Blackhole[] {
  return dump('route', RTM.rule + GET, Buffer.alloc(12)).flatMap((body) => {
    const attributes = parseAttributes(body, 12);
    const [source, ports] = [attributes.get(FRA.source), attributes.get(FRA.sourcePorts)];
    const isOurs =
      attributes.get(FRA.protocol)?.[0] === PROTOCOL && numberOf(attributes.get(FRA.priority)) === rulePriority(tag);
    return isOurs && source && ports ? [{ ip: ipFromBytes(source), port: ports.readUInt16LE() }] : [];
  });
}

export function readRouting(tag: number): Routing {
  const routes = [...readRoutes(AF_INET, tag), ...readRoutes(AF_INET6, tag)];
  return { routes, neighbors: readNeighbors().filter(({ isOurs }) => isOurs), blackholes: readBlackholes(tag) };
}

function addressMessage({ ip, prefix, linkIndex }: Cidr & { linkIndex: number }, ...more: Buffer[]): Buffer {
  // On a link without an IPv4 address, Linux takes the source from the first global address of any interface, even a
  // deprecated one, and `lo` comes first. Host scope would also prevent that, but stops ARP replies if `arp_ignore` is
  // 3. IPv6 ignores the scope.
  const scope = linkIndex === LOOPBACK_INDEX ? RT_SCOPE_LINK : 0;
  const header = Buffer.concat([Buffer.of(familyOf(ip), prefix, 0, scope), u32(linkIndex)]);
  return Buffer.concat([
    header,
    attribute(IFA.local, addressBytes(ip)),
    attribute(IFA.address, addressBytes(ip)),
    ...more,
  ]);
}

export interface AddressUpdate {
  readonly ip: string;
  readonly linkIndex: number;
  readonly lifetimeSeconds: number;
  readonly detectsDuplicates: boolean;
  /**
   * Whether to replace an existing address. If false, one that another program just added causes
   * EEXIST and is left alone.
   */
  readonly replaces: boolean;
}

export function putAddress(update: AddressUpdate, tag: number): void {
  const { ip, linkIndex, lifetimeSeconds, detectsDuplicates, replaces } = update;
  const body = addressMessage(
    { ...hostCidr(ip), linkIndex },
    attribute(IFA.flags, IFA_F.noPrefixRoute | (isV6(ip) && !detectsDuplicates ? IFA_F.noDad : 0)),
    attribute(IFA.metric, tag),
    attribute(IFA.lifetimes, Buffer.concat([0, lifetimeSeconds, 0, 0].map(u32))),
  );
  request('route', RTM.address + NEW, NLM_F.create | (replaces ? NLM_F.replace : 0), body);
}

export function deleteAddress(address: Cidr & { linkIndex: number }): void {
  request('route', RTM.address + DELETE, 0, addressMessage(address));
}

export function changeRoute(action: 'add' | 'delete', { type, ip, prefix, linkIndex }: Route, tag: number): void {
  const { table, scope, type: routeType } = ROUTE_TYPES[type];
  const header = Buffer.of(familyOf(ip), prefix, 0, 0, table, PROTOCOL, scope, routeType, 0, 0, 0, 0);
  const body = Buffer.concat([header, attribute(RTA.destination, addressBytes(ip)), attribute(RTA.link, linkIndex)]);
  // A deletion matches by protocol, so it also finds leftover routes with another metric.
  if (action === 'delete') request('route', RTM.route + DELETE, 0, body);
  else request('route', RTM.route + NEW, NLM_F.create, Buffer.concat([body, attribute(RTA.metric, tag)]));
}

function neighborMessage({ ip, linkIndex }: Omit<Neighbor, 'mac'>, state: number, flags: number): Buffer {
  const header = [Buffer.of(familyOf(ip), 0, 0, 0), u32(linkIndex), Buffer.of(state, 0, flags, 0)];
  return Buffer.concat([...header, attribute(NDA.ip, addressBytes(ip))]);
}

export function changeNeighbor(action: 'add' | 'delete', neighbor: Neighbor): void {
  const key = neighborMessage(neighbor, NUD_PERMANENT, 0);
  if (action === 'delete') return request('route', RTM.neighbor + DELETE, 0, key);
  const body = [key, attribute(NDA.mac, macBytes(neighbor.mac)), attribute(NDA.protocol, Buffer.of(PROTOCOL))];
  request('route', RTM.neighbor + NEW, NLM_F.create | NLM_F.replace, Buffer.concat(body));
}

/** Makes the kernel look up the MAC address of a neighbor, as if a packet were sent to it. */
export function resolveNeighbor(neighbor: Omit<Neighbor, 'mac'>): void {
  request('route', RTM.neighbor + NEW, NLM_F.create, neighborMessage(neighbor, 0, NTF_USE));
}

export function changeBlackhole(action: 'add' | 'delete', { ip, port }: Blackhole, tag: number): void {
  const body = Buffer.concat([
    Buffer.of(familyOf(ip), 0, hostCidr(ip).prefix, 0, 0, 0, 0, FR_ACT_BLACKHOLE, 0, 0, 0, 0),
    attribute(FRA.source, addressBytes(ip)),
    attribute(FRA.input, 'lo'),
    attribute(FRA.priority, rulePriority(tag)),
    attribute(FRA.protocol, Buffer.of(PROTOCOL)),
    attribute(FRA.ipProtocol, Buffer.of(IPPROTO_TCP)),
    attribute(FRA.sourcePorts, Buffer.from(Uint16Array.of(port, port).buffer)),
  ]);
  if (action === 'delete') request('route', RTM.rule + DELETE, 0, body);
  else request('route', RTM.rule + NEW, NLM_F.create, body);
}
