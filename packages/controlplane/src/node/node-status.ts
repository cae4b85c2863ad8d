/**
 * What this node shows of itself and of the members: readiness, status, open connections. Never waits for anybody.
 */
import type { BgpNeighborStatus, NodeCondition } from '@flotilla/shared';
import type { NodeViews } from '../api/context.ts';
import { healedWarnings } from '../features/membership/healing.ts';
import { nameOf } from '../host/cluster-host.ts';
import type { ControlMetrics } from '../metrics/control-metrics.ts';
import { discoveryWarnings } from '../features/discovery/views.ts';
import type { ControlLinks, ControlSettings } from '../ports.ts';
import type { Publisher } from '../publish/publisher.ts';
import { type CredentialStore, certificateWarnings, worthShowing } from '../secrets/credential-store.ts';
import { isIsolated, readSettings } from '../state-machine/index.ts';
import { conditionOf } from '../views/condition.ts';
import { diskWarnings } from '../views/disk-warnings.ts';
import { type DnsOverlay, NO_OVERLAY } from '../features/steering/dns/endpoints.ts';
import {
  Readiness,
  type ReadyView,
  servicesCount,
  trafficView,
  type TrafficView,
  unknownBackends,
} from '../views/readiness.ts';
import { storeFaultText } from '../views/store-error.ts';
import { leaderView, memberViews, type MemberView, ownRole, type StatusView } from '../views/status.ts';
import type { Opening } from './startup-gate.ts';

export interface OwnViewsOptions {
  readonly settings: ControlSettings;
  readonly links: ControlLinks;
  readonly publisher: Publisher;
  readonly metrics: ControlMetrics;
  readonly credentials: CredentialStore;
}

export class OwnViews implements NodeViews {
  readonly #options: OwnViewsOptions;
  readonly #opening: Opening;
  readonly #readiness = new Readiness();
  readonly #startedAt = new Date().toISOString();
  readonly #startedMs = performance.now();
  readonly #open: Int32Array;

  constructor(options: OwnViewsOptions, opening: Opening) {
    this.#options = options;
    this.#opening = opening;
    this.#open = new Int32Array(options.links.memory.connections);
  }

  /** Open client connections of this node. */
  get connections(): number {
    let sum = 0;
    for (const { id } of this.#options.publisher.threads) sum += this.#connectionsOf(id);
    return sum;
  }

  ready(): ReadyView {
    const { publisher, settings } = this.#options;
    const session = this.#opening.session;
    const view = { connections: this.connections, drained: publisher.drained };
    if (session === null) {
      const reasons = [this.#opening.stopping ? 'stopping' : this.#opening.progress];
      const unknown = { stale: true, configured: false, activeRevision: 0, appliedIndex: 0 };
      return { ready: false, reasons, diskFull: this.#opening.fullDisk !== '', ...unknown, ...view };
    }
    const { state, nodeId } = session.host;
    const { quorum, disk, store } = session.host.status();
    const storeFault = storeFaultText(store);
    const { fullDisk } = this.#opening;
    const reasons = this.#readiness.reasons({
      caughtUp: session.duties.caughtUp,
      notFound: () => (storeFault === null ? session.search.reasons() : [storeFault]),
      listenerFaults: [
        ...session.feed.faults,
        ...publisher.listenerFaults(state.listeners.keys()),
        ...session.steering.refusals,
      ],
      unknownBackends: () => unknownBackends(state),
      awaitsConfig: state.meta.revision === 0 && settings.seedConfig !== null,
      draining: state.drains.has(nodeId),
      isolated: isIsolated(state, nodeId),
      noQuorum: quorum ? null : (storeFault ?? 'no quorum'),
      readyWithoutQuorum: readSettings(state).readyWithoutQuorum,
      stopping: this.#opening.stopping || session.steering.isLeaving,
      quarantine: session.healing.text,
      witness: settings.witness === true,
      fullDisk: session.peers.someoneServes ? fullDisk : '',
      removed: session.removal.isKnown,
    });
    return {
      ready: reasons.length === 0,
      reasons,
      stale: !quorum,
      configured: state.meta.revision > 0,
      diskFull: disk.full || fullDisk !== '',
      activeRevision: Math.min(publisher.activeRevision, state.meta.revision),
      appliedIndex: state.meta.index,
      ...(store && { store: { name: store.name, fault: store.fault } }),
      ...view,
    };
  }

  traffic(): TrafficView {
    return trafficView(this.ready(), servicesCount(this.#opening.session?.host.state));
  }

  /** For the service manager of the machine. */
  get condition(): NodeCondition {
    const { settings, publisher } = this.#options;
    const { session, blank, fullDisk } = this.#opening;
    const view = this.traffic();
    const isServed = session !== null && publisher.activeRevision >= session.host.state.meta.revision;
    return conditionOf({
      view,
      isRead: session !== null || fullDisk !== '',
      isServed: (isServed && this.#readiness.hasBegun) || fullDisk !== '',
      joins: blank && settings.join !== null,
      forms: blank && settings.join === null && settings.peers.length > 1,
    });
  }

  status(): StatusView {
    const { settings, publisher, metrics } = this.#options;
    // Where there is none, there is nothing to hide; where there is one, zeros would be taken for it.
    if (!this.#opening.blank) this.#opening.refuseUnopened();
    const host = this.#opening.session?.host;
    const raft = host?.status();
    const { ready, operational, reasons } = this.traffic();
    const certificates = this.#options.credentials.ages(Date.now()).filter(worthShowing);
    return {
      node: {
        id: settings.nodeId,
        incarnation: host?.incarnation ?? '',
        version: settings.version,
        startedAt: this.#startedAt,
      },
      clusterName: settings.clusterName,
      role: raft === undefined ? 'follower' : ownRole(raft),
      term: raft?.term ?? 0,
      leader: leaderView(raft?.leader ?? null, this.apiOf(raft?.leader ?? null)),
      quorum: raft?.quorum ?? false,
      store: raft?.store === undefined ? null : { name: raft.store.name, fault: raft.store.fault },
      commitIndex: raft?.commit ?? 0,
      appliedIndex: host?.state.meta.index ?? 0,
      revision: host?.revision ?? 0,
      digest: host?.machine.digest() ?? '',
      staleMs: host?.staleMs ?? null,
      draining: host?.state.drains.has(settings.nodeId) ?? false,
      ready,
      operational,
      reasons,
      certificates,
      warnings: [
        ...certificates.flatMap(certificateWarnings),
        ...(this.#opening.fullDisk === '' ? diskWarnings(raft?.disk) : [this.#opening.fullDisk]),
        ...[storeFaultText(raft?.store), raft?.store?.warning ?? null].filter((text) => text !== null),
        ...(host === undefined ? [] : healedWarnings(host.state, settings.nodeId)),
        ...(this.#opening.session?.steering.status?.faults.map((fault) => `steering: ${fault}`) ?? []),
        ...(host === undefined ? [] : discoveryWarnings(host.state)),
      ],
      proxyThreads: publisher.threads.map(({ id, activeRevision }) => ({
        id,
        activeRevision,
        connections: this.#connectionsOf(id),
      })),
      eventLoopDelayMs: metrics.eventLoopDelayMs,
      uptimeMs: Math.round(performance.now() - this.#startedMs),
    };
  }

  members(): MemberView[] {
    const session = this.#opening.session;
    if (session === null) return [];
    const { state } = session.host;
    const peer = (id: string) => session.peers.view(id);
    return memberViews({ state, status: session.host.status(), peer, self: this.ready(), nowMs: performance.now() });
  }

  apiOf(replica: string | null): string {
    if (replica === null) return '';
    return this.#opening.session?.host.state.members.get(nameOf(replica))?.api ?? '';
  }

  avoids(pool: string, backend: string): boolean {
    return this.#options.publisher.overlay.some((one) => one.pool === pool && one.id === backend);
  }

  get dnsOverlay(): DnsOverlay {
    return this.#opening.session?.steering.dns.overlay ?? NO_OVERLAY;
  }

  get neighbors(): readonly BgpNeighborStatus[] {
    return this.#opening.session?.steering.status?.neighbors ?? [];
  }

  #connectionsOf(threadId: number): number {
    return threadId < this.#open.length ? Atomics.load(this.#open, threadId) : 0;
  }
}
