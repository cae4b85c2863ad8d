/**
 * Forwards the datagrams of a UDP listener that expects no replies (`udp.responses: 0`). There are no sessions: all
 * clients share one socket per backend and port, which is replaced after `UDP_SHARED_SOCKET_MS`.
 */
import type { DataplaneContext } from '../../base/context.ts';
import { UDP_ESTABLISHED_MS, UDP_SHARED_SOCKET_MS } from '../limits.ts';
import type { UdpBudget } from './udp-budget.ts';
import type { LingeringSockets } from './udp-lingering.ts';
import type { UdpRecorder } from './udp-recorder.ts';
import type { UdpTarget } from './udp-target.ts';
import { UdpUpstream } from './udp-upstream.ts';

interface SharedSocket {
  readonly upstream: UdpUpstream;
  /** The target of the latest datagram, whose route may be newer than the socket. */
  target: UdpTarget;
  sentCount: number;
}

export class OneWayForwarder {
  readonly #context: DataplaneContext;
  readonly #budget: UdpBudget;
  readonly #recorder: UdpRecorder;
  readonly #lingering: LingeringSockets;
  /** Keyed by backend and port. */
  readonly #shared = new Map<string, SharedSocket>();

  constructor(context: DataplaneContext, budget: UdpBudget, recorder: UdpRecorder, lingering: LingeringSockets) {
    this.#context = context;
    this.#budget = budget;
    this.#recorder = recorder;
    this.#lingering = lingering;
  }

  send(datagram: Buffer, client: string, target: UdpTarget): void {
    const key = `${target.backend.runtime.key}|${target.port}`;
    const shared = this.#shared.get(key) ?? this.#openShared(key, target);
    if (shared === null) {
      this.#recorder.refuse(client, 'no-socket', target.route);
      return;
    }
    shared.target = target;
    shared.sentCount++;
    shared.upstream.send(datagram);
    this.#recorder.stats.bytesIn += datagram.length;
    const traffic = { target, startedMs: this.#context.nowMs(), bytesIn: datagram.length, bytesOut: 0 };
    this.#recorder.record(client, traffic, '');
  }

  #openShared(key: string, target: UdpTarget): SharedSocket | null {
    if (!this.#budget.makeRoom()) return null;
    const openedMs = this.#context.nowMs();
    const expiry = this.#context.timers.after(UDP_SHARED_SOCKET_MS, () => {
      if (this.#shared.get(key) !== shared) return;
      this.#shared.delete(key);
      this.#lingering.add(upstream);
    });
    const upstream = new UdpUpstream(this.#budget, target.backend.host, target.port, {
      replied: () => this.#recorder.drop('unexpected-reply'),
      dropped: this.#recorder.drop,
      failed: (reason) => {
        expiry.cancel();
        if (this.#shared.get(key) === shared) this.#shared.delete(key);
        this.#recorder.suspect(target, reason);
        if (reason !== 'backend-unreachable') return;
        // Hosts send only about one ICMP error per second, so on a new socket it stands for every datagram sent.
        const lostCount = this.#context.nowMs() - openedMs < UDP_ESTABLISHED_MS ? shared.sentCount : 1;
        this.#recorder.stats.route(shared.target.route).backendFailed(target.backend.pool, lostCount);
        this.#recorder.stats.backend(target.backend.pool, target.backend.id).failed(reason, lostCount);
      },
    });
    const shared: SharedSocket = { upstream, target, sentCount: 0 };
    this.#shared.set(key, shared);
    return shared;
  }

  closeAll(): void {
    for (const { upstream } of this.#shared.values()) upstream.close();
    this.#shared.clear();
  }
}
