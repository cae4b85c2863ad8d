/**
 * Builds the response to `GET /metrics` from the counters of the proxy threads, the backends, the features and Raft.
 */
import type { BackendLoad, ProxyStats, ReadyResponse } from '@flotilla/shared';
import { COLLECT_TIMEOUT_MS, SHARE_FIRST_SAMPLE_MS } from '../limits.ts';
import { backendFamilies, backendLoads } from '../metrics/backend-families.ts';
import { BackendLatencies } from '../metrics/backend-latencies.ts';
import type { ControlMetrics } from '../metrics/control-metrics.ts';
import { currentStats } from '../metrics/current-stats.ts';
import { trafficFamilies } from '../metrics/exposition.ts';
import { freeBytesOf } from '../metrics/free-space.ts';
import { nodeFamilies, raftFamilies } from '../metrics/node-families.ts';
import { dnsPools, poolFamily } from '../metrics/pool-family.ts';
import { Shares } from '../metrics/shares.ts';
import type { ControlLinks, ControlSettings } from '../ports.ts';
import type { Publisher } from '../publish/publisher.ts';
import type { FeatureHooks } from './feature-hooks.ts';
import type { Member } from './member.ts';

export interface ScrapeOptions {
  readonly links: ControlLinks;
  readonly publisher: Publisher;
  readonly metrics: ControlMetrics;
  readonly features: () => readonly FeatureHooks[];
  readonly settings: Pick<ControlSettings, 'dataDir' | 'witness'>;
}

export class Scrape {
  readonly #options: ScrapeOptions;
  readonly #shares = new Shares();
  readonly #latencies = new BackendLatencies();

  constructor(options: ScrapeOptions) {
    this.#options = options;
    // Take the baseline sample for backend shares.
    setTimeout(() => {
      void options.publisher.collect(COLLECT_TIMEOUT_MS).then((stats) => this.sampleShares(stats));
    }, SHARE_FIRST_SAMPLE_MS).unref();
  }

  sampleShares(stats: readonly ProxyStats[]): void {
    this.#shares.sample(stats, performance.now());
  }

  /** Returns backend loads from the latest samples. Unlike a scrape, it queries no threads and resets nothing. */
  loads(member: Member | null): readonly BackendLoad[] {
    return backendLoads(member?.feed.current() ?? null, this.#options.links.memory, this.#shares);
  }

  /** Renders all metrics. `member` is null until the state is complete. */
  async text(member: Member | null, view: ReadyResponse): Promise<string> {
    const { publisher, metrics, links, settings } = this.#options;
    const stats = await publisher.collect(COLLECT_TIMEOUT_MS);
    this.sampleShares([...stats, ...(member?.trafficStats() ?? [])]);
    const snapshot = member?.feed.current() ?? null;
    const backends = backendFamilies(snapshot, links.memory, this.#shares, publisher.overlay);
    const state = member?.host.state;
    const pools = poolFamily(
      settings.witness === true ? null : snapshot,
      publisher.overlay,
      member === null ? [] : dnsPools(member.host.state),
    );
    const traffic = trafficFamilies(state === undefined ? stats : stats.map((thread) => currentStats(thread, state)));
    const latencies = this.#latencies.families(stats, (key) => state?.backends.has(key) ?? true);
    // This call could hang too, and with it the metrics that report the disk.
    const freeBytes = view.stalled === true ? null : await freeBytesOf(settings.dataDir);
    const host = member?.host ?? null;
    const node = [...raftFamilies(host), ...nodeFamilies(view, settings.witness === true, host, freeBytes)];
    const features = this.#options.features().flatMap((feature) => feature.metrics?.(member) ?? []);
    return metrics.text([...node, ...traffic, ...backends, ...latencies, pools, ...features]);
  }
}
