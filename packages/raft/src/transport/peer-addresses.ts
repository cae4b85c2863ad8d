/**
 * The candidate addresses of one peer, shared by both lanes. An address is not part of a peer's identity, and the local
 * membership may be out of date. All known addresses are therefore tried in turn, and the handshake verifies which
 * replica responded.
 */
import type { Place } from '../driver/ports.ts';
import type { CloseCause } from './connection.ts';
import { ADDRESSES_MAX_COUNT, PORT_MAX } from './limits.ts';
import type { RefusalCode } from './options.ts';

export class PeerAddresses {
  /** Addresses from the membership and the settings, most likely first. */
  #configured: readonly Place[];
  /** Addresses learned from the peer's latest incoming connection. */
  #advertised: readonly Place[] = [];
  #all: readonly Place[];
  #current: Place;
  readonly #failures = new Map<string, RefusalCode | CloseCause>();

  constructor(configured: readonly [Place, ...Place[]]) {
    this.#configured = configured;
    this.#all = distinct(configured);
    this.#current = configured[0];
  }

  /** The address to dial next, or the one that is connected. */
  get current(): Place {
    return this.#current;
  }

  /** The addresses that have failed, with the reasons. */
  get failures(): readonly { readonly place: Place; readonly why: RefusalCode | CloseCause }[] {
    return this.#all.flatMap((address) => {
      const why = this.#failures.get(keyOf(address));
      return why === undefined ? [] : [{ place: address, why }];
    });
  }

  /** Replaces the configured addresses. Returns false if the current address changed, so the peer must be redialed. */
  setConfigured(configured: readonly [Place, ...Place[]]): boolean {
    const moved = !isSame(configured[0], this.#configured[0] ?? configured[0]);
    this.#configured = configured;
    this.#rebuild();
    if (!moved && this.#all.some((address) => isSame(address, this.#current))) return true;
    // An address that the peer advertised is at least as recent as a configured one.
    if (isSame(configured[0], this.#current) || this.#advertised.some((address) => isSame(address, this.#current)))
      return true;
    this.#current = configured[0];
    return false;
  }

  /** Records the address that an authenticated peer advertised. `from` is the source address of its connection. */
  setAdvertised(advertised: Place, from: string | undefined, isConnected: boolean): void {
    if (!isUsable(advertised)) return;
    // A node whose DHCP lease changed may still advertise its old address, so try the source address too.
    this.#advertised = from === undefined ? [advertised] : [advertised, { host: from, port: advertised.port }];
    this.#rebuild();
    if (!isConnected && !isSame(advertised, this.#current)) this.#current = advertised;
  }

  connected(address: Place): void {
    if (!isSame(address, this.#current)) this.#current = address;
    this.#failures.clear();
  }

  /**
   * Records a failure and advances to the next address. Returns true if all were tried and the caller should back off.
   */
  failed(address: Place, why: RefusalCode | CloseCause): boolean {
    this.#failures.set(keyOf(address), why);
    // The other lane has already advanced, or the peer has advertised an address meanwhile.
    if (!isSame(address, this.#current)) return false;
    const next = this.#all.findIndex((candidate) => isSame(candidate, address)) + 1;
    this.#current = this.#all[next] ?? this.#all[0] ?? address;
    return next >= this.#all.length;
  }

  #rebuild(): void {
    this.#all = distinct([...this.#advertised, ...this.#configured]);
    const known = new Set(this.#all.map(keyOf));
    for (const key of this.#failures.keys()) if (!known.has(key)) this.#failures.delete(key);
  }
}

function distinct(addresses: readonly Place[]): Place[] {
  return [...new Map(addresses.map((address) => [keyOf(address), address])).values()].slice(0, ADDRESSES_MAX_COUNT);
}

function isUsable({ host, port }: Place): boolean {
  return host !== '' && port > 0 && port <= PORT_MAX;
}

function isSame(a: Place, b: Place): boolean {
  return a.host === b.host && a.port === b.port;
}

function keyOf({ host, port }: Place): string {
  return `${host} ${port}`;
}
