/** Reports that clients reach a local address. It exists only while other nodes cannot connect to that address. */
import type { Arrival } from '@flotilla/shared';
import type { Timers } from './timers.ts';

const REPEAT_MS = 1_000;

export class Arrivals {
  readonly #ips: ReadonlySet<string>;
  readonly #timers: Pick<Timers, 'nowMs'>;
  readonly #report: (arrival: Arrival) => void;
  readonly #reportedMs = new Map<string, number>();

  constructor(ips: readonly string[], timers: Pick<Timers, 'nowMs'>, report: (arrival: Arrival) => void) {
    this.#ips = new Set(ips);
    this.#timers = timers;
    this.#report = report;
  }

  note(clientIp: string, ip: string, port: number, isNewConnection: boolean): void {
    // A program on this machine connects from the address itself, and passes no network.
    if (!this.#ips.has(ip) || clientIp === ip) return;
    const key = `${ip} ${port} ${isNewConnection}`;
    const { nowMs } = this.#timers;
    if (nowMs - (this.#reportedMs.get(key) ?? -Infinity) < REPEAT_MS) return;
    this.#reportedMs.set(key, nowMs);
    this.#report({ ip, port, isNewConnection });
  }
}
