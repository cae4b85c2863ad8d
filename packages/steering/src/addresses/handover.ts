/**
 * How connections outlive the move of their address while both nodes live.
 *
 * The former holder has the address on no interface any more, but a local route for it: what still reaches it is served as
 * before. It answers no question for the address, and asks none in its name: neighbours would send to it again. The new holder
 * knows its own connections, which began with a SYN that it saw, and passes everything else for the address on to the former
 * holder, as if it had been sent there. Before the former holder closes its listeners, it stops answering SYNs: a client that has
 * not heard of the move would be refused, and so it tries again, at the new holder.
 */
import { devicesHere, placeOf } from './device.ts';
import type { IpTool } from './ip-tool.ts';
import { OWN_FLOW_IDLE_S, OWN_FLOWS_MAX_COUNT, RULES_MAX_MS, STAND_IN_MAX_MS } from './limits.ts';
import { runTool } from './run-tool.ts';

/** Marks our routes, so that those of a former process are found. */
const ROUTE_PROTOCOL = 117;

export interface Adopted {
  readonly address: string;
  readonly device: string;
  /** Hardware addresses of this node and of the former holder. */
  readonly link: string;
  readonly formerLink: string;
}

export interface Left {
  readonly address: string;
  /** What this machine asks its neighbours as instead. */
  readonly own: string;
}

export interface Moves {
  /** Given back; connections made through them are still served here. */
  readonly left: readonly Left[];
  readonly adopted: readonly Adopted[];
  /** There are no listeners any more, only the connections that they took. */
  readonly isClosing: boolean;
  /** Packets of the holder's connections come here for a moment. They must not be reset: the holder may come back. */
  readonly isStandingIn?: boolean;
}

/**
 * All rules of this node as one transaction that replaces the former ones. `name`: of the tables. `fresh`: have just been adopted.
 * What is known of the connections through other addresses stays.
 */
export function ruleset(
  name: string,
  { left, adopted, isClosing, isStandingIn = false }: Moves,
  fresh: readonly string[] = [],
): string {
  const devices = Map.groupBy(adopted, ({ device }) => device);
  const tables = [
    `table arp ${name}`,
    `delete table arp ${name}`,
    ...neighbourTable(name, left),
    `table inet ${name}`,
    `delete table inet ${name}`,
    ...(isClosing ? silence(name, left) : []),
    ...(isStandingIn ? noResets(name, left) : []),
    `table netdev ${name}`,
  ];
  if (devices.size === 0) tables.push(`delete table netdev ${name}`);
  else {
    const chains = [...devices].map(([device, items]) => ingress(device, items));
    const declared = chains.flatMap(({ head }) => [...head, ' }']);
    tables.push(`table netdev ${name} {`, ...adopted.flatMap(flowSet), ...declared, '}', `flush table netdev ${name}`);
    // From an earlier time, when the address was here before.
    for (const { address } of adopted)
      if (fresh.includes(address)) tables.push(`flush set netdev ${name} ${setName(address)}`);
    tables.push(`table netdev ${name} {`, ...chains.flatMap(({ head, rules }) => [...head, ...rules, ' }']), '}');
  }
  return `${tables.join('\n')}\n`;
}

function neighbourTable(name: string, left: readonly Left[]): string[] {
  const v4 = left.map(({ address, own }) => ({ ...placeOf(address), own })).filter(({ isV6 }) => !isV6);
  if (v4.length === 0) return [];
  return [
    `table arp ${name} {`,
    ' chain answers {',
    '  type filter hook input priority 0;',
    ...v4.map(({ ip }) => `  arp daddr ip ${ip} drop`),
    ' }',
    ' chain questions {',
    '  type filter hook output priority 0;',
    ...v4.map(({ ip, own }) => `  arp saddr ip ${ip} arp saddr ip set ${own}`),
    ' }',
    '}',
  ];
}

function silence(name: string, left: readonly Left[]): string[] {
  const drops = left.map(({ address }) => {
    const { ip, isV6 } = placeOf(address);
    return `  ${isV6 ? 'ip6' : 'ip'} daddr ${ip} tcp flags & (syn | ack) == syn drop`;
  });
  return [`table inet ${name} {`, ' chain closing {', '  type filter hook input priority 0;', ...drops, ' }', '}'];
}

function noResets(name: string, left: readonly Left[]): string[] {
  const drops = left.map(({ address }) => {
    const { ip, isV6 } = placeOf(address);
    return `  ${isV6 ? 'ip6' : 'ip'} saddr ${ip} tcp flags & rst != 0 drop`;
  });
  return [`table inet ${name} {`, ' chain standing_in {', '  type filter hook output priority 0;', ...drops, ' }', '}'];
}

/** The address of the machine itself on that interface. */
function ownAddress(device: string, address: string): string {
  const places = devicesHere()[device] ?? [];
  const own = places.find((place) => place.family === 'IPv4' && place.address !== placeOf(address).ip);
  // Neighbours answer such a question too, and learn nothing from it.
  return own?.address ?? '0.0.0.0';
}

function localRoute(address: string): string {
  // Beside the route that the address itself has, until that goes.
  return `local ${placeOf(address).ip} dev lo table local proto ${ROUTE_PROTOCOL} metric ${ROUTE_PROTOCOL}`;
}

function setName(address: string): string {
  return `own_${address.replace(/[^0-9a-f]/gi, '_')}`;
}

function flowSet({ address }: Adopted): string[] {
  const type = placeOf(address).isV6 ? 'ipv6_addr' : 'ipv4_addr';
  return [
    ` set ${setName(address)} {`,
    `  type ${type} . inet_service;`,
    '  flags dynamic, timeout;',
    `  timeout ${OWN_FLOW_IDLE_S}s;`,
    `  size ${OWN_FLOWS_MAX_COUNT};`,
    ' }',
  ];
}

function ingress(device: string, items: readonly Adopted[]): { readonly head: string[]; readonly rules: string[] } {
  const rules = items.flatMap(({ address, link, formerLink }) => {
    const { ip, isV6 } = placeOf(address);
    const family = isV6 ? 'ip6' : 'ip';
    const to = `  ${family} daddr ${ip}`;
    const flow = `${family} saddr . tcp sport`;
    return [
      `${to} tcp flags & (syn | ack) == syn update @${setName(address)} { ${flow} } accept`,
      // Each packet counts, or a connection would be somebody else's once it is as old as an idle one may be.
      `${to} ${flow} @${setName(address)} update @${setName(address)} { ${flow} } accept`,
      // Switches learn from the source where a machine is: it must be ours.
      `${to} meta l4proto tcp ether saddr set ${link} ether daddr set ${formerLink} fwd to "${device}"`,
    ];
  });
  const name = `in_${device.replace(/[^A-Za-z0-9]/g, '_')}`;
  return { head: [` chain ${name} {`, `  type filter hook ingress device "${device}" priority 0;`], rules };
}

export class Handover {
  readonly #ip: IpTool;
  readonly #name: string;
  /** Own address of this machine beside it, by address. */
  readonly #left = new Map<string, string>();
  readonly #adopted = new Map<string, Adopted>();
  /** Adopted since the rules were last loaded. */
  readonly #fresh = new Set<string>();
  /** What nft did not take; '' where it took everything. */
  fault = '';
  #loaded: Promise<void> = Promise.resolve();
  /** A load that has not begun yet, and will see whatever changes until then. */
  #next: Promise<void> | null = null;
  #isClosing = false;
  #standingIn: NodeJS.Timeout | undefined;

  constructor(node: string, ip: IpTool) {
    this.#ip = ip;
    this.#name = `flotilla_${node.replace(/-/g, '_')}`;
  }

  /** Addresses that this node gave back and still serves. */
  get left(): Iterable<string> {
    return this.#left.keys();
  }

  /** Takes everything away, also what a former process of this node left behind. */
  async clean(): Promise<void> {
    this.#left.clear();
    this.#adopted.clear();
    const routes = ['route', 'flush', 'table', 'local', 'proto', String(ROUTE_PROTOCOL)];
    await Promise.all([runTool('ip', routes), runTool('ip', ['-6', ...routes])]);
    await this.#load();
  }

  /** Before the address is taken off its interface. */
  async leave(address: string, device: string): Promise<void> {
    if (this.#left.has(address)) return;
    this.#left.set(address, ownAddress(device, address));
    await this.#load();
    // Without the rules this node would go on answering questions for the address, which is another node's soon.
    if (this.fault === '') await this.#ip.run(`route add ${localRoute(address)}`);
    else this.#left.delete(address);
  }

  /** Before the address is on an interface of this node. */
  async adopt(adopted: Adopted): Promise<void> {
    const { address, formerLink } = adopted;
    const before = this.#adopted.get(address);
    const wasLeft = this.#left.delete(address);
    if (wasLeft) await this.#ip.run(`route del ${localRoute(address)}`);
    this.#adopted.set(address, adopted);
    // Its lease was over for a moment, and nobody else had it: the connections are the same.
    const isBack = !wasLeft && before?.formerLink === formerLink;
    if (!isBack) this.#fresh.add(address);
    await this.#load();
  }

  /** Before the packets for these addresses are drawn to this node. */
  async standIn(addresses: readonly string[]): Promise<void> {
    if (!addresses.some((address) => this.#left.has(address))) return;
    clearTimeout(this.#standingIn);
    this.#standingIn = setTimeout(() => {
      this.#standingIn = undefined;
      void this.#load();
    }, STAND_IN_MAX_MS);
    await this.#load();
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    await this.#load();
  }

  /** The connections of the former holder are over, or the address is ours again. */
  async forget(address: string): Promise<void> {
    const wasLeft = this.#left.delete(address);
    const wasAdopted = this.#adopted.delete(address);
    if (wasLeft) await this.#ip.run(`route del ${localRoute(address)}`);
    if (wasLeft || wasAdopted) await this.#load();
  }

  /** One after the other: each replaces all rules, and an older one must not come last. */
  #load(): Promise<void> {
    this.#next ??= this.#loaded = this.#loaded.then(async () => {
      this.#next = null;
      const left = [...this.#left].map(([address, own]) => ({ address, own }));
      const moves = {
        left,
        adopted: [...this.#adopted.values()],
        isClosing: this.#isClosing,
        isStandingIn: this.#standingIn !== undefined,
      };
      const rules = ruleset(this.#name, moves, [...this.#fresh]);
      this.#fresh.clear();
      this.fault = await runTool('nft', ['-f', '-'], rules, RULES_MAX_MS);
    });
    return this.#next;
  }
}
