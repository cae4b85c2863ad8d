/**
 * Samples this node's traffic every few seconds, at the same wall-clock times as all other nodes. Also stores the
 * totals that polled peers report, so that their history is still available after they fail.
 */
import type { NodeSeries, NodeTraffic } from '@flotilla/shared';
import { SERIES_STEP_MS } from '../../limits.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { RecentLoad } from '../../rpc/peers.ts';
import { SERIES_COLLECT_MS } from './limits.ts';
import { type NodeGauges, SeriesIntake } from './series-intake.ts';
import { SeriesStore } from './series-store.ts';
import { TrafficWindow } from './traffic-window.ts';
import { wallInterval } from './wall-ticker.ts';

interface PeerHistory {
  readonly store: SeriesStore;
  /** The last step that the peer reported, by its own clock. */
  step: number;
}

/**
 * Samples are taken on the full step. Those of peers are read half a step later, when each has reported its newest one.
 */
const HALF_STEP_MS = SERIES_STEP_MS / 2;

export class TrafficSampler {
  readonly store = new SeriesStore();
  readonly window: TrafficWindow;
  last: RecentLoad | null = null;
  readonly #node: NodeServices;
  readonly #inFlight: Int32Array;
  readonly #intake = new SeriesIntake();
  readonly #peers = new Map<string, PeerHistory>();
  #sampledMs = 0;
  readonly close = wallInterval(HALF_STEP_MS, (halves) => {
    if (halves % 2 === 0) void this.#sample(halves / 2);
    else this.#remember((halves - 1) / 2);
  });

  constructor(node: NodeServices) {
    this.#node = node;
    this.#inFlight = new Int32Array(node.links.memory.inFlight);
    this.window = new TrafficWindow((name) => node.gate.member?.host.state.listeners.get(name));
  }

  /** Returns the traffic of about the last ten seconds, or null if it is unknown. */
  async measure(): Promise<NodeTraffic | null> {
    const { publisher, gate } = this.#node;
    const proxied = await publisher.collectAll(SERIES_COLLECT_MS);
    const kernel = gate.member?.trafficStats() ?? [];
    const open = Object.fromEntries(this.#openByBackend());
    const counts = await this.window.read(performance.now(), proxied && { proxied, kernel });
    return counts && { ...counts, open, affected: gate.member?.service('conditions').affected() ?? [] };
  }

  /** The latest totals that another node has reported, without its backends. */
  remembered(id: string, steps: number): NodeSeries {
    return (this.#peers.get(id)?.store ?? new SeriesStore()).read({ steps, shown: [] });
  }

  async #sample(step: number): Promise<void> {
    const { publisher, gate, scrape } = this.#node;
    const proxied = await publisher.collectAll(SERIES_COLLECT_MS);
    // The next sample covers this time, too.
    if (proxied === null) return;
    const kernel = gate.member?.trafficStats() ?? [];
    scrape.sampleShares([...proxied, ...kernel]);
    const nowMs = performance.now();
    this.window.addSample({ atMs: nowMs, proxied, kernel });
    const steps = Math.max(1, Math.round((nowMs - this.#sampledMs) / SERIES_STEP_MS));
    this.#sampledMs = nowMs;
    const frame = this.#intake.take([...proxied, ...kernel], this.#now(), steps);
    if (frame === null) return;
    this.store.add(step, frame);
    this.last = { step, total: frame.total };
  }

  /** What this node has open at each backend that is not idle. */
  #openByBackend(): [key: string, count: number][] {
    const state = this.#node.gate.member?.host.state;
    const backends: [string, number][] = [];
    for (const [key, { slot }] of state?.backends.entries() ?? []) {
      const connections = Atomics.load(this.#inFlight, slot);
      if (connections > 0) backends.push([key, connections]);
    }
    return backends;
  }

  #now(): NodeGauges {
    const state = this.#node.gate.member?.host.state;
    return {
      connections: this.#node.status.connections,
      backends: this.#openByBackend(),
      isDown: (key) => !['up', 'unknown', undefined].includes(state?.verdicts.get(key)?.verdict),
    };
  }

  /** Stores the peers' latest totals under this node's step number, because their clocks may be wrong. */
  #remember(step: number): void {
    const { member } = this.#node.gate;
    if (member === null) return;
    const { state, nodeId } = member.host;
    for (const id of this.#peers.keys()) if (state.members.get(id) === undefined) this.#peers.delete(id);
    for (const [id] of state.members.entries()) {
      if (id === nodeId) continue;
      const load = member.peers.latest(id)?.load ?? null;
      if (load === null && !this.#peers.has(id)) continue;
      const known = this.#peers.getOrInsertComputed(id, () => ({ store: new SeriesStore(), step: 0 }));
      const isNew = load !== null && load.step !== known.step;
      known.store.add(step, isNew ? { total: load.total, keys: [], rows: new Uint32Array(0) } : null);
      known.step = load?.step ?? 0;
    }
  }
}
