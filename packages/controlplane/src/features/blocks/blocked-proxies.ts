/**
 * Finds the blocks that refuse a trusted proxy or Docker's gateway, with all its clients. That needs `force`, unless the
 * proxy is trusted only later, as when fail2ban has banned a CDN that `trustedProxies` lacked.
 */
import { networksOverlap, parseNetwork } from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import type { Changes, ReadonlyState } from '../../state-machine/index.ts';
import { type KnownProxy, knownProxies } from './checks.ts';

export class BlockedProxies {
  /** Null if the configuration may have changed. */
  #proxies: readonly KnownProxy[] | null = null;
  /** The networks for which all blocks have been searched. That takes long, so other changes must not repeat it. */
  #searched: string | null = null;
  /** The proxy that each block overlaps, by the address of the block. */
  readonly #found = new Map<string, KnownProxy>();

  reset(): void {
    this.#proxies = this.#searched = null;
  }

  follow(state: ReadonlyState, { config, notices }: Changes): void {
    if (config) this.#proxies = null;
    if (notices.blocks === undefined) return;
    if (this.#proxies === null) this.#searched = null;
    else for (const addresses of notices.blocks) for (const address of addresses) this.#check(state, address);
  }

  findings(state: ReadonlyState): Finding[] {
    if (state.blocks.size === 0) return [];
    if (this.#proxies === null) this.#search(state);
    const [first] = [...this.#found].filter(([address]) => state.blocks.has(address));
    if (first === undefined) return [];
    const [address, { description }] = first;
    return [
      {
        code: 'proxy-blocked',
        subject: address,
        summary: `The block of ${address} overlaps ${description}`,
        next: `flotilla unblock ${address}`,
      },
    ];
  }

  #search(state: ReadonlyState): void {
    this.#proxies = knownProxies(state);
    const networks = this.#proxies.map(({ description }) => description).join();
    if (networks === this.#searched) return;
    this.#searched = networks;
    this.#found.clear();
    if (this.#proxies.length > 0) for (const address of state.blocks.keys()) this.#check(state, address);
  }

  #check({ blocks }: ReadonlyState, address: string): void {
    const network = blocks.has(address) ? parseNetwork(address) : null;
    const proxy = network && this.#proxies?.find((item) => networksOverlap(item.network, network));
    if (proxy) this.#found.set(address, proxy);
    else this.#found.delete(address);
  }
}
