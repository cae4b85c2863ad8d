/**
 * Chooses an address for UDP backends that have a host name. UDP has no handshake that would show which address
 * accepts, so the choice avoids those that have recently returned an ICMP error.
 */
import dns from 'node:dns';
import { isLocalShortage } from '@flotilla/shared/runtime';
import type { Timer, Timers } from '../../base/timers.ts';
import { UDP_LOOKUP_CACHE_MS, UDP_UNREACHABLE_MS } from '../limits.ts';

/** Resolves with the IPv4 addresses first, and with none if the lookup fails. Rejects after a local shortage. */
const lookUp = (host: string): Promise<string[]> =>
  new Promise((resolve, reject) => {
    dns.lookup(host, { all: true, order: 'ipv4first' }, (error, found) =>
      isLocalShortage(error) ? reject(error) : resolve(error === null ? found.map(({ address }) => address) : []),
    );
  });

export class UdpResolver {
  readonly #timers: Timers;
  readonly #lookups = new Map<string, Promise<string[]>>();
  /** By address and port. The least recent failure comes first. */
  readonly #unreachable = new Map<string, { readonly ip: string; readonly expiry: Timer }>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** If all addresses have failed, they are tried in turn. Resolves with null if the name has none. */
  async resolve(host: string, port: number): Promise<string | null> {
    const ips = await this.#lookups.getOrInsertComputed(host, () => this.#lookUp(host));
    return (
      ips.find((ip) => !this.#unreachable.has(`${ip} ${port}`)) ??
      this.#unreachable.values().find(({ ip }) => ips.includes(ip))?.ip ??
      null
    );
  }

  markUnreachable(ip: string, port: number): void {
    const key = `${ip} ${port}`;
    this.#unreachable.get(key)?.expiry.cancel();
    this.#unreachable.delete(key);
    const expiry = this.#timers.after(UDP_UNREACHABLE_MS, () => this.#unreachable.delete(key));
    this.#unreachable.set(key, { ip, expiry });
  }

  #lookUp(host: string): Promise<string[]> {
    return lookUp(host).finally(() => this.#timers.after(UDP_LOOKUP_CACHE_MS, () => this.#lookups.delete(host)));
  }
}
