/**
 * Decides which sockets the listeners of one port need, and which listener gets what arrives at each address. Pure: the sockets
 * are in `port-group.ts`.
 */
import { bindCovers, isWildcard, wildcardFor } from '@flotilla/shared';

interface PlannedListener {
  readonly name: string;
  readonly addresses: readonly string[];
  /** False for the kernel engine, and for a listener that could not start. */
  readonly isProxied: boolean;
}

export interface PortInputs {
  /** All with the same port and transport. */
  readonly listeners: readonly PlannedListener[];
  readonly virtualAddresses: readonly string[];
  /** Canonical. */
  readonly bindAddress: string;
  readonly transport: 'tcp' | 'udp';
  /** False if a wildcard socket cannot tell at which address something arrived. */
  readonly seesLocalAddress: boolean;
}

export interface PlannedSocket {
  readonly host: string;
  /** Listeners that are not bound without it. Empty if it only extends a listener to virtual addresses of the other IP family. */
  readonly requiredBy: readonly string[];
}

export class PortPlan {
  readonly #inputs: PortInputs;
  /** By IP address. Null if the proxy does not serve the owner: its clients must not reach another listener. */
  readonly #owners = new Map<string, string | null>();
  /** The listener without addresses, if the proxy serves it. */
  readonly #fallback: string | null;
  /** Virtual addresses that the fallback gets although its bind socket does not serve them. */
  readonly #implicit: ReadonlySet<string>;
  readonly #needsWildcard: ReadonlySet<string>;

  constructor(inputs: PortInputs) {
    const { listeners, virtualAddresses, bindAddress, transport, seesLocalAddress } = inputs;
    this.#inputs = inputs;
    for (const { name, addresses, isProxied } of listeners)
      for (const ip of addresses) this.#owners.set(ip, isProxied ? name : null);
    this.#fallback = listeners.find(({ addresses, isProxied }) => addresses.length === 0 && isProxied)?.name ?? null;
    // A specific bind address is a deliberate restriction. The default, 0.0.0.0, is not.
    const extensible = this.#fallback !== null && isWildcard(bindAddress) ? virtualAddresses : [];
    const implicit = extensible.filter((ip) => !this.#owners.has(ip) && !this.#covers(bindAddress, ip));
    this.#implicit = new Set(implicit);
    // Handovers and anycast pass on TCP packets that belong to no local connection. Their rules recognize these by `socket wildcard`,
    // because nftables has no other way to tell a listening socket from a connection. UDP only saves sockets this way.
    this.#needsWildcard = new Set(transport === 'tcp' ? virtualAddresses : seesLocalAddress ? implicit : []);
  }

  /** The name of the listener for a canonical local address, or null if there is none. */
  listenerAt(ip: string): string | null {
    const owner = this.#owners.get(ip);
    if (owner !== undefined) return owner;
    return bindCovers(this.#inputs.bindAddress, ip) || this.#implicit.has(ip) ? this.#fallback : null;
  }

  /** Whether the listener for a socket depends on the local address of each connection. If not, it is `listenerAt(host)`. */
  isShared(host: string): boolean {
    if (!isWildcard(host) || !this.#inputs.seesLocalAddress) return false;
    return host !== this.#inputs.bindAddress || this.#owners.size > 0;
  }

  /** Whether an open socket that is not planned should stay, because closing it would lose connections or sessions. */
  isWorthKeeping(host: string): boolean {
    const isUdp = this.#inputs.transport === 'udp';
    if (!isWildcard(host)) return this.listenerAt(host) !== null && (isUdp || !this.#needsWildcard.has(host));
    // With other sockets, the kernel would distribute the clients differently among the threads, which have their sessions.
    return isUdp && this.servesThrough(host);
  }

  /** Whether a listener still has an address that this socket receives. */
  servesThrough(host: string): boolean {
    return this.#targets().some(({ ip }) => this.#covers(host, ip));
  }

  /** `kept`: hosts of open sockets that stay in any case. */
  sockets(kept: readonly string[] = []): PlannedSocket[] {
    const { bindAddress } = this.#inputs;
    const targets = this.#targets();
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
