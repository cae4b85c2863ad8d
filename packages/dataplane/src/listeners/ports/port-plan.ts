/**
 * Decides which sockets the listeners of one port need, and which listener serves each local address. It does no I/O;
 * `port-group.ts` manages the sockets.
 */
import { bindCovers, isWildcard, wildcardFor } from '@flotilla/shared';

interface PlannedListener {
  readonly name: string;
  readonly addresses: readonly string[];
  /** False for the kernel engine, and for a listener that could not start. */
  readonly isProxied: boolean;
  /** Set for a range of ports. */
  readonly lastPort?: number;
}

/**
 * How a listener gets the clients of a virtual address in its `addresses`.
 * - diverted: through a hidden port, which leaves its own port to other programs. See `shared/contract/ports.ts`.
 * - direct: it binds the address.
 * - wildcard: for TCP, it binds all addresses, because the system cannot bind one that the machine does not have.
 */
export type VirtualBinding = 'diverted' | 'direct' | 'wildcard';

export interface PortInputs {
  /** The listeners on this port and transport. */
  readonly listeners: readonly PlannedListener[];
  readonly virtualAddresses: readonly string[];
  /** The node's bind address in canonical form. */
  readonly bindAddress: string;
  readonly transport: 'tcp' | 'udp';
  /** False if a wildcard socket cannot report the destination address of incoming traffic. */
  readonly seesLocalAddress: boolean;
  readonly virtualBinding: VirtualBinding;
}

export interface PlannedSocket {
  readonly host: string;
  /**
   * Listeners that need this socket. Empty if it only extends a listener to virtual addresses of the other IP family.
   */
  readonly requiredBy: readonly string[];
}

export class PortPlan {
  /** The addresses whose connections arrive through `../tcp/tcp-diversion.ts`, and need no socket on this port. */
  readonly divertedTcp: readonly string[];
  readonly #inputs: PortInputs;
  /** Listener names by IP address. Null if the proxy does not serve that listener, so its clients are rejected. */
  readonly #owners = new Map<string, string | null>();
  /** The listener without addresses, if the proxy serves it. */
  readonly #fallback: string | null;
  /** Virtual addresses that belong to the fallback listener but are not covered by the bind address. */
  readonly #implicit: ReadonlySet<string>;
  readonly #needsWildcard: ReadonlySet<string>;
  readonly #diverted: ReadonlySet<string>;

  constructor(inputs: PortInputs) {
    const { listeners, virtualAddresses, bindAddress, transport, seesLocalAddress, virtualBinding } = inputs;
    this.#inputs = inputs;
    for (const { name, addresses, isProxied } of listeners)
      for (const ip of addresses) this.#owners.set(ip, isProxied ? name : null);
    this.#fallback = listeners.find(({ addresses, isProxied }) => addresses.length === 0 && isProxied)?.name ?? null;
    // A specific bind address is a deliberate restriction. The default, 0.0.0.0, is not.
    const extensible = this.#fallback !== null && isWildcard(bindAddress) ? virtualAddresses : [];
    const implicit = extensible.filter((ip) => !this.#owners.has(ip) && !this.#covers(bindAddress, ip));
    this.#implicit = new Set(implicit);
    // Handovers and anycast forward TCP packets that belong to no local connection. Their rules match these with
    // `socket wildcard`, the only way in nftables to distinguish a listening socket from a connection. For UDP, a
    // wildcard merely saves sockets.
    const shared = virtualAddresses.filter((ip) => virtualBinding === 'wildcard' || !this.#owners.has(ip));
    this.#needsWildcard = new Set(transport === 'tcp' ? shared : seesLocalAddress ? implicit : []);
    // A UDP range would need a hidden port for each port and thread, and exhaust the ephemeral ports.
    const divertible = listeners.filter(({ isProxied, lastPort }) => isProxied && (transport === 'tcp' || !lastPort));
    const ips = virtualBinding === 'diverted' ? divertible.flatMap(({ addresses }) => addresses) : [];
    this.#diverted = new Set(ips.filter((ip) => virtualAddresses.includes(ip)));
    this.divertedTcp = transport === 'tcp' ? [...this.#diverted] : [];
  }

  /** Whether rules lead to sockets on hidden ports. */
  get reachesHiddenPorts(): boolean {
    return this.#inputs.virtualBinding === 'diverted';
  }

  /** Whether a new socket for this host binds a hidden port. */
  isHidden(host: string): boolean {
    return this.#diverted.has(host);
  }

  /** The name of the listener for a canonical local address, or null if there is none. */
  listenerAt(ip: string): string | null {
    const owner = this.#owners.get(ip);
    if (owner !== undefined) return owner;
    return bindCovers(this.#inputs.bindAddress, ip) || this.#implicit.has(ip) ? this.#fallback : null;
  }

  /** Whether a socket's listener depends on each connection's local address. If not, it is `listenerAt(host)`. */
  isShared(host: string): boolean {
    if (!isWildcard(host) || !this.#inputs.seesLocalAddress) return false;
    return host !== this.#inputs.bindAddress || this.#owners.size > 0;
  }

  /** Whether an open socket that is not planned should stay, because closing it would lose connections or sessions. */
  isWorthKeeping(host: string): boolean {
    const isUdp = this.#inputs.transport === 'udp';
    const isReplaced = this.#needsWildcard.has(host) || this.#diverted.has(host);
    if (!isWildcard(host)) return this.listenerAt(host) !== null && (isUdp || !isReplaced);
    // Replacing the sockets would make the kernel send clients to threads that do not have their sessions.
    return isUdp && this.servesThrough(host);
  }

  /** Whether this socket receives traffic for any address that a listener serves. */
  servesThrough(host: string): boolean {
    return this.#targets().some(({ ip }) => this.#covers(host, ip));
  }

  /** Returns the sockets to open. `kept` lists the hosts of open sockets that will stay open anyway. */
  sockets(kept: readonly string[] = []): PlannedSocket[] {
    const { bindAddress } = this.#inputs;
    const targets = this.#targets().filter(({ ip }) => !this.divertedTcp.includes(ip));
    const wildcards = [
      ...(this.#fallback === null ? [] : [bindAddress]),
      ...kept,
      ...targets.filter(({ ip }) => this.#needsWildcard.has(ip)).map(({ ip }) => wildcardFor(bindAddress, ip)),
    ].filter(isWildcard);
    const distinct = [...new Set(wildcards)];
    const byHost = Map.groupBy(targets, ({ ip }) => distinct.find((host) => this.#covers(host, ip)) ?? ip);
    return [...byHost].map(([host, served]) => ({
      host,
      requiredBy: [...new Set(served.flatMap(({ requiredBy }) => requiredBy ?? []))],
    }));
  }

  #targets(): { readonly ip: string; readonly requiredBy: string | null }[] {
    return [
      ...(this.#fallback === null ? [] : [{ ip: this.#inputs.bindAddress, requiredBy: this.#fallback }]),
      ...[...this.#owners].flatMap(([ip, name]) => (name === null ? [] : [{ ip, requiredBy: name }])),
      ...[...this.#implicit].map((ip) => ({ ip, requiredBy: null })),
    ];
  }

  #covers(host: string, ip: string): boolean {
    if (host === ip) return true;
    const { bindAddress, seesLocalAddress } = this.#inputs;
    return seesLocalAddress && !isWildcard(ip) && host === wildcardFor(bindAddress, ip);
  }
}
