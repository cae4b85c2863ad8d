/**
 * Samples this node's traffic every few seconds, at the same wall-clock times as all other nodes. Also stores the
 * totals that polled peers report, so that their history is still available after they fail.
 */
import type { NodeSeries, ProxyStats, SharedMemory } from '@flotilla/shared';
import { SERIES_STEP_MS } from '../../limits.ts';
import type { Member } from '../../node/member.ts';
import type { Publisher } from '../../publish/publisher.ts';
import type { RecentLoad } from '../../rpc/peers.ts';
import { SERIES_COLLECT_MS } from './limits.ts';
import { type NodeGauges, SeriesIntake } from './series-intake.ts';
import { type SeriesSelection, type SeriesScope, SeriesStore } from './series-store.ts';
import { WallTicker } from './wall-ticker.ts';

export interface TrafficSamplerOptions {
  readonly publisher: Publisher;
  readonly memory: SharedMemory;
  /** Returns null until the node has loaded its state. */
  readonly member: () => Member | null;
  /** Returns the number of open client connections. */
  readonly connections: () => number;
  /** Receives the raw statistics of each sample. */
  readonly onStats: (proxied: readonly ProxyStats[], kernel: readonly ProxyStats[]) => void;
}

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
  readonly #options: TrafficSamplerOptions;
  readonly #inFlight: Int32Array;
  readonly #intake = new SeriesIntake();
  readonly #store = new SeriesStore();
  readonly #peers = new Map<string, PeerHistory>();
  readonly #ticker = new WallTicker(HALF_STEP_MS, (halves) => {
    if (halves % 2 === 0) void this.#sample(halves / 2);
    else this.#remember((halves - 1) / 2);
  });
  #last: RecentLoad | null = null;
  #sampledMs = 0;

  constructor(options: TrafficSamplerOptions) {
    this.#options = options;
    this.#inFlight = new Int32Array(options.memory.inFlight);
  }

  start(): void {
    this.#ticker.start();
  }

  close(): void {
    this.#ticker.close();
  }

  get last(): RecentLoad | null {
    return this.#last;
  }

  read(query: SeriesSelection): NodeSeries {
    return this.#store.read(query);
  }

  /** The backends with the most traffic on this node. */
  ranking(scope: SeriesScope): readonly (readonly [key: string, traffic: number])[] {
    return this.#store.ranking(scope);
  }

  /** The latest totals that another node has reported, without its backends. */
  remembered(id: string, steps: number): NodeSeries {
    return (this.#peers.get(id)?.store ?? new SeriesStore()).read({ steps, shown: [] });
  }

  async #sample(step: number): Promise<void> {
    const proxied = await this.#options.publisher.collectAll(SERIES_COLLECT_MS);
    // The next sample covers this time, too.
    if (proxied === null) return;
    const kernel = this.#options.member()?.trafficStats() ?? [];
    this.#options.onStats(proxied, kernel);
    const nowMs = performance.now();
    const steps = Math.max(1, Math.round((nowMs - this.#sampledMs) / SERIES_STEP_MS));
    this.#sampledMs = nowMs;
    const frame = this.#intake.take([...proxied, ...kernel], this.#now(), steps);
    if (frame === null) return;
    this.#store.add(step, frame);
    this.#last = { step, total: frame.total };
  }

  /** What this node has open at each backend that is not idle. */
  openByBackend(): [key: string, count: number][] {
    const state = this.#options.member()?.host.state;
    const backends: [string, number][] = [];
    for (const [key, { slot }] of state?.backends.entries() ?? []) {
      const connections = Atomics.load(this.#inFlight, slot);
      if (connections > 0) backends.push([key, connections]);
    }
    return backends;
  }

  #now(): NodeGauges {
    const state = this.#options.member()?.host.state;
    return {
      connections: this.#options.connections(),
      backends: this.openByBackend(),
      isDown: (key) => !['up', 'unknown', undefined].includes(state?.verdicts.get(key)?.verdict),
    };
  }

  /** Stores the peers' latest totals under this node's step number, because their clocks may be wrong. */
  #remember(step: number): void {
    const member = this.#options.member();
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
