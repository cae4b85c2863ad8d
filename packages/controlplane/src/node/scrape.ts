/**
 * The text of `GET /metrics`: what the proxy threads counted, what is known of the backends, and the figures of Raft.
 */
import type { ProxyStats } from '@flotilla/shared';
import type { Session } from './member.ts';
import { nameOf } from '../host/cluster-host.ts';
import { collectTimeoutMs, shareFirstSampleMs } from '../limits.ts';
import {
  backendFamilies,
  type BackendLoad,
  backendLoads,
  discoveryFamilies,
  pinFamily,
} from '../metrics/backend-families.ts';
import type { ControlMetrics, RaftFigures } from '../metrics/control-metrics.ts';
import { chainFamily, expiryFamily, trafficFamilies } from '../metrics/exposition.ts';
import { freeBytesOf } from '../metrics/free-space.ts';
import { kernelStats } from '../features/steering/kernel-stats.ts';
import { nodeFamilies, type NodeFigures } from '../metrics/node-families.ts';
import { Shares } from '../metrics/shares.ts';
import type { ControlLinks, ControlSettings } from '../ports.ts';
import type { Publisher } from '../publish/publisher.ts';
import type { CredentialStore } from '../secrets/credential-store.ts';
import { steeringFamilies } from '../features/steering/metrics.ts';
import { dnsNames } from '../features/steering/dns/name-status.ts';

export interface ScrapeOptions {
  readonly links: ControlLinks;
  readonly publisher: Publisher;
  readonly metrics: ControlMetrics;
  readonly credentials: CredentialStore;
  readonly settings: Pick<ControlSettings, 'dataDir' | 'witness'>;
}

export class Scrape {
  readonly #options: ScrapeOptions;
  readonly #shares = new Shares();

  constructor(options: ScrapeOptions) {
    this.#options = options;
    // What the first share is measured from.
    setTimeout(() => {
      void options.publisher.collect(collectTimeoutMs).then((stats) => this.sampleShares(stats));
    }, shareFirstSampleMs).unref();
  }

  sampleShares(stats: readonly ProxyStats[]): void {
    this.#shares.sample(stats, performance.now());
  }

  /** What the last samples say: nobody is asked, and nothing begins anew as it does with a scrape. */
  loads(session: Session | null): readonly BackendLoad[] {
    return backendLoads(session?.feed.current() ?? null, this.#options.links.memory, this.#shares);
  }

  /** `session`: null while there is no complete state. */
  async text(session: Session | null, ready: boolean): Promise<string> {
    const { publisher, metrics, links, settings } = this.#options;
    const stats = await publisher.collect(collectTimeoutMs);
    this.sampleShares([...stats, ...kernelStatsOf(session)]);
    const snapshot = session?.feed.current() ?? null;
    const pins = pinFamily(snapshot, (pool) => session?.host.state.pins.countOf(pool) ?? 0);
    const ages = this.#options.credentials.ages(Date.now());
    const certificates = [expiryFamily(ages), chainFamily(ages)];
    const backends = backendFamilies(snapshot, links.memory, this.#shares);
    const node = nodeFamilies({
      ready: settings.witness === true ? null : ready,
      service: serviceOf(session),
      isStoreUp: isStoreUp(session),
      freeBytes: await freeBytesOf(settings.dataDir),
    });
    const discoveries = discoveryFamilies(session?.host.state.discoveries.entries() ?? []);
    const names = session === null ? [] : dnsNames(session.host.state, session.steering.dns.overlay);
    const steering = steeringFamilies(session?.steering.status ?? null, names);
    const families = [...trafficFamilies(stats), ...backends, ...discoveries, pins, ...certificates, ...steering];
    return metrics.text(figuresOf(session), [...node, ...families]);
  }
}

function isStoreUp(session: Session | null): boolean | null {
  const store = session?.host.status().store;
  return store === undefined ? null : store.fault === null;
}

/** What the kernel carried, beside the proxy threads; none where it serves no listener. */
export function kernelStatsOf(session: Session | null): ProxyStats[] {
  const { counts = [] } = session?.steering.status ?? {};
  return session === null || counts.length === 0 ? [] : [kernelStats(session.host.state, counts)];
}

function serviceOf(session: Session | null): NodeFigures['service'] {
  if (session === null) return null;
  const { state, nodeId } = session.host;
  const row = state.drains.get(nodeId);
  return { draining: row !== undefined, fenced: row?.fence !== undefined };
}

function figuresOf(session: Session | null): RaftFigures | null {
  const host = session?.host;
  if (host === undefined) return null;
  const { role, leader, term, commit, applied, peers, lastIndex } = host.status();
  return {
    isLeader: role === 'leader',
    hasLeader: leader !== null,
    term,
    commitIndex: commit,
    appliedIndex: applied,
    peerLags: peers.map(({ id, match }) => [nameOf(id), Math.max(0, lastIndex - match)] as const),
    revision: host.revision,
    fencedCount: [...host.state.drains.entries()].filter(([, { fence }]) => fence !== undefined).length,
  };
}
