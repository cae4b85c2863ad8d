/**
 * What the API asks of this node: the parts that answer, put together.
 */
import type { ExplainRequest, KernelRecall } from '@flotilla/shared';
import type { ApiContext } from '../api/context.ts';
import { callingAs } from '../rpc/delegated-call.ts';
import { FellowNodes, type MemberCall } from '../rpc/peer-client.ts';
import type { NodeIdentity } from '../rpc/node-identity.ts';
import { type NodeTls, nodeTlsOf } from '../rpc/node-tls.ts';
import type { OwnView } from './member.ts';
import type { ClusterHost } from '../host/cluster-host.ts';
import type { WatchHub } from '../host/watch-hub.ts';
import type { BackendLoad } from '../metrics/backend-families.ts';
import type { StaticPage } from '../ports.ts';
import type { Sealing } from '../secrets/seal-draft.ts';
import type { EventList } from '../views/events.ts';
import type { ReadyView, TrafficView } from '../views/readiness.ts';
import { explainHere } from '../features/explain/explain.ts';
import { OwnFailures } from '../features/traces/failure-log.ts';
import { OwnMemberChanges } from '../features/membership/member-changes.ts';
import { Opening, type OpeningOptions } from './startup-gate.ts';
import { OwnViews, type OwnViewsOptions } from './node-status.ts';
import { Scrape } from './scrape.ts';
import { OwnSeries } from '../features/traffic/sampler.ts';
import { Serving } from './serving.ts';
import { OwnTraces } from '../features/traces/trace-store.ts';

export interface NodeContextOptions extends OpeningOptions, OwnViewsOptions {
  readonly watch: WatchHub;
  readonly events: EventList;
  readonly sealing: Sealing;
  readonly identity: NodeIdentity;
}

export class NodeContext implements ApiContext, OwnView {
  readonly nodeId: string;
  readonly version: string;
  readonly watch: WatchHub;
  readonly events: EventList;
  readonly sealing: Sealing;
  readonly views: OwnViews;
  readonly serving: Serving;
  readonly members: OwnMemberChanges;
  readonly traces: OwnTraces;
  readonly failures: OwnFailures;
  readonly series: OwnSeries;
  readonly #options: NodeContextOptions;
  readonly #opening: Opening;
  readonly #fellows: FellowNodes;
  readonly #scrape: Scrape;

  constructor(options: NodeContextOptions) {
    const { settings, publisher } = options;
    this.#options = options;
    this.nodeId = settings.nodeId;
    this.version = settings.version;
    this.watch = options.watch;
    this.events = options.events;
    this.sealing = options.sealing;
    const opening = (this.#opening = new Opening(options));
    const tls = (): NodeTls | null => this.nodeTls;
    const callAs = callingAs(options.identity);
    const fellows = (this.#fellows = new FellowNodes({
      host: () => opening.host(),
      tls,
      callAs,
      portFaults: (ports) => this.serving.portFaults(ports),
    }));
    this.views = new OwnViews(options, opening);
    this.serving = new Serving({ settings, publisher, opening, fellows });
    this.members = new OwnMemberChanges({ settings, opening, views: this.views, tls, callAs });
    this.traces = new OwnTraces(settings.nodeId, publisher);
    this.failures = new OwnFailures(settings.nodeId);
    const scrape = (this.#scrape = new Scrape(options));
    this.series = new OwnSeries({
      publisher,
      memory: options.links.memory,
      session: () => opening.session,
      connections: () => this.connections,
      onStats: (stats) => scrape.sampleShares(stats),
    });
    this.series.start();
  }

  close(): void {
    this.series.close();
  }

  get stopping(): boolean {
    return this.#opening.stopping;
  }

  /** From here on it is not ready and refuses what needs the state. */
  stop(): void {
    this.#opening.stopping = true;
  }

  /** How the nodes' APIs are spoken to. */
  get nodeTls(): NodeTls | null {
    return nodeTlsOf(this.#options.credentials.current);
  }

  get connections(): number {
    return this.views.connections;
  }

  get pages(): readonly StaticPage[] {
    return this.#options.links.pages ?? [];
  }

  host(): ClusterHost {
    return this.#opening.host();
  }

  refuseUnopened(): void {
    this.#opening.refuseUnopened();
  }

  ready(): ReadyView {
    return this.views.ready();
  }

  traffic(): TrafficView {
    return this.views.traffic();
  }

  metrics(): Promise<string> {
    return this.#scrape.text(this.#opening.session, this.views.traffic().ready);
  }

  loads(): readonly BackendLoad[] {
    return this.#scrape.loads(this.#opening.session);
  }

  explain(request: ExplainRequest): object {
    return explainHere(this.#options.links, this.#opening.session, request);
  }

  askMember(id: string, call: MemberCall): Promise<unknown> {
    return this.#fellows.ask(id, call);
  }

  recall(service: string): Promise<KernelRecall> {
    return this.#opening.session?.steering.recall(service) ?? Promise.resolve('silent');
  }

  end(how: 'restart' | 'stop'): void {
    this.#options.links.onEnd?.(how);
  }
}
