/**
 * Virtual addresses that another program has on this machine, such as Pacemaker or keepalived. What this product puts on an interface
 * always has an end, so an address without one is somebody else's. Nobody on the network is asked: no takeover waits for this, and no
 * late answer of a former holder keeps an address from the next one.
 */
import { execFile } from 'node:child_process';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { isOnDevice, placeOf } from './device.ts';
import { FOREIGN_GONE_MS, FOREIGN_NEW_MS, TOOL_MAX_MS } from './limits.ts';

/** `2: eth0    inet 10.0.0.1/24 … valid_lft forever preferred_lft forever` */
const ENDLESS = /^\d+: (\S+) +inet6? ([0-9a-f.:]+).* valid_lft forever /gm;

interface Found {
  readonly device: string;
  readonly sinceMs: number;
  seenMs: number;
}

export class ForeignAddresses {
  readonly #nowMs: () => number;
  readonly #found = new Map<string, Found>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Its interface. Also of one that was there a moment ago: who moves it to another machine needs that long. */
  deviceOf(address: string): string | null {
    return this.#found.get(address)?.device ?? null;
  }

  /** Neighbours may still send to the node that had them before. */
  get fresh(): readonly (readonly [address: string, device: string])[] {
    const nowMs = this.#nowMs();
    const fresh = [...this.#found].filter(([, { sinceMs }]) => nowMs - sinceMs < FOREIGN_NEW_MS);
    return fresh.flatMap(([address, { device }]) => (isOnDevice(address, device) ? [[address, device] as const] : []));
  }

  /** `isOwn`: this process put the address there. */
  async look(
    addresses: readonly string[],
    isOwn: (address: string, place: NetworkInterfaceInfo) => boolean,
  ): Promise<void> {
    const places = Object.values(networkInterfaces()).flatMap((all = []) => all.filter(({ internal }) => !internal));
    const there = addresses.filter((address) => {
      const { ip } = placeOf(address);
      return places.some((place) => place.address === ip && !isOwn(address, place));
    });
    const endless = there.every((address) => this.#found.has(address)) ? null : await endlessAddresses();
    const nowMs = this.#nowMs();
    for (const address of there) {
      const known = this.#found.get(address);
      const device = endless?.get(placeOf(address).ip);
      if (known !== undefined) known.seenMs = nowMs;
      else if (device !== undefined) this.#found.set(address, { device, sinceMs: nowMs, seenMs: nowMs });
    }
    for (const [address, { seenMs }] of this.#found)
      if (nowMs - seenMs >= FOREIGN_GONE_MS || !addresses.includes(address)) this.#found.delete(address);
  }
}

/** With their interfaces. Asked of a process of its own: after other commands, one that stays shows no addresses. */
function endlessAddresses(): Promise<ReadonlyMap<string, string>> {
  return new Promise((settle) => {
    execFile('ip', ['-oneline', 'address', 'show'], { timeout: TOOL_MAX_MS }, (_error, stdout) => {
      const found = new Map<string, string>();
      for (const [, device = '', ip = ''] of stdout.matchAll(ENDLESS)) if (device !== 'lo') found.set(ip, device);
      settle(found);
    });
  });
}
