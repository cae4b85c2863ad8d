/** Tells the control thread about clients that the counts of requests do not show. */
import type { FailedHandshake, OpenClient, ProxyToControl } from '@flotilla/shared';
import { Arrivals } from '../base/arrivals.ts';
import { PerSecond } from '../base/per-second.ts';
import type { Timers } from '../base/timers.ts';
import { FAILURES_REPORTED_PER_SECOND_COUNT } from '../limits.ts';
import type { ListenerSet } from '../listeners/listener-set.ts';
import { countersOf } from '../metrics/route-counters.ts';
import type { RouteTable } from '../routing/table.ts';

/** Longer than the interval at which the control thread asks. */
const NEW_MS = 8_000;
/** Two clients are enough to tell whether there is another one than a client that fails. */
const CLIENTS_PER_ROUTE_COUNT = 2;

export class ClientEvidence {
  readonly #timers: Timers;
  readonly #send: (message: ProxyToControl) => void;
  readonly #handshakes: PerSecond;

  constructor(timers: Timers, send: (message: ProxyToControl) => void) {
    this.#timers = timers;
    this.#send = send;
    this.#handshakes = new PerSecond(FAILURES_REPORTED_PER_SECOND_COUNT, () => timers.nowMs);
  }

  reportHandshake(describe: () => FailedHandshake): void {
    if (this.#handshakes.take()) this.#send({ type: 'handshake-failed', handshake: describe() });
  }

  arrivalsAt(ips: readonly string[]): Arrivals | undefined {
    if (ips.length === 0) return undefined;
    return new Arrivals(ips, this.#timers, (arrival) => this.#send({ type: 'arrival', arrival }));
  }

  /** Visits every connection. */
  reportOpen(listeners: ListenerSet, nowMs: number): void {
    const byRoute = new Map<RouteTable, OpenClient[]>();
    listeners.forEachServed((listener, { route, client, startedMs }) => {
      const known = byRoute.getOrInsertComputed(route, () => []);
      const isNew = nowMs - startedMs < NEW_MS;
      const isFirstNew = isNew && !known.some((other) => other.isNew);
      const isOther = known.length < CLIENTS_PER_ROUTE_COUNT && !known.some((other) => other.client === client);
      if (isFirstNew || isOther) known.push({ key: `${listener}/${countersOf(route).id}`, client, isNew });
    });
    if (byRoute.size > 0) this.#send({ type: 'open-clients', clients: [...byRoute.values()].flat() });
  }
}
