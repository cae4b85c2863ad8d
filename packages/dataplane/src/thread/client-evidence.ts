/** Tells the control thread about clients that the counts of requests do not show. */
import { type AwaitedKinds, certificateKind, type FailedHandshake, type ProxyToControl } from '@flotilla/shared';
import { Arrivals } from '../base/arrivals.ts';
import { PerSecond } from '../base/per-second.ts';
import type { Timers } from '../base/timers.ts';
import { FAILURES_REPORTED_PER_SECOND_COUNT } from '../limits.ts';
import type { ListenerSet } from '../listeners/listener-set.ts';
import type { EvidenceRecorder } from '../metrics/evidence-recorder.ts';
import { countersOf } from '../metrics/route-counters.ts';
import type { StatsRecorder } from '../metrics/stats-recorder.ts';

/** Longer than the interval at which the control thread asks. */
const NEW_MS = 8_000;

export class ClientEvidence {
  readonly #timers: Timers;
  readonly #send: (message: ProxyToControl) => void;
  readonly #handshakes: PerSecond;
  readonly #awaiting: EvidenceRecorder[] = [];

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

  /**
   * Replaces what problems wait for, and looks for it among the things that end no request: certificates, and streams that
   * have begun since the last failure, or just now, and stay open.
   */
  awaitKinds(routes: AwaitedKinds, stats: StatsRecorder, listeners: ListenerSet): void {
    for (const recorder of this.#awaiting.splice(0)) recorder.awaited = new Map();
    for (const [name, group] of Map.groupBy(routes, ({ listener }) => listener)) {
      const { evidence } = stats.listener(name);
      this.#awaiting.push(evidence);
      evidence.awaited = new Map(group.map(({ routeId, kinds }) => [routeId, kinds]));
      const listener = listeners.streamListener(name);
      if (listener === undefined) continue;
      const prefix = certificateKind(name, '');
      const isValid = (kind: string) =>
        kind.startsWith(prefix) && listener.hasValidCertificate(kind.slice(prefix.length));
      for (const { routeId, kinds } of group) evidence.worked(routeId, kinds.filter(isValid));
      const sinceMs = performance.now() - NEW_MS;
      listener.connections.forEachServed((served) => {
        if (evidence.awaits(served.route) === undefined) return;
        const { id, failedMs } = countersOf(served.route);
        evidence.served(id, served.client());
        if (served.startedMs > Math.min(sinceMs, failedMs)) evidence.worked(id, served.kinds());
      });
    }
  }
}
