/**
 * What routes may use. One object, made by control.ts and answered by the parts in `answers`; the API
 * holds no state of its own.
 */
import type { BgpNeighborStatus, ExplainRequest, KernelRecall } from '@flotilla/shared';
import type { ClusterHost } from '../host/cluster-host.ts';
import type { Caller } from '../rpc/delegated-call.ts';
import type { JoinAnswer, JoinRequest } from '../rpc/node-call.ts';
import type { MemberCall, NodePortFault } from '../rpc/peer-client.ts';
import type { By } from '../features/membership/membership.ts';
import type { RecentLoad } from '../rpc/peers.ts';
import type { ListenerPort, PortFault } from '../rpc/port-check.ts';
import type { ServedAnswer, ServedQuestion } from '../rpc/served.ts';
import type { BackendLoad } from '../metrics/backend-families.ts';
import type { NodeSeries, SeriesQuestion, SeriesScope } from '../features/traffic/series-store.ts';
import type { DnsOverlay } from '../features/steering/dns/endpoints.ts';
import type { FailureAnswers, TraceAnswers } from '../features/traces/types.ts';
import type { ReadyView, TrafficView } from '../views/readiness.ts';
import type { MemberView, StatusView } from '../views/status.ts';
import type { StaticPage } from '../ports.ts';
import type { Sealing } from '../secrets/seal-draft.ts';
import type { WatchHub } from '../host/watch-hub.ts';
import type { EventList } from '../views/events.ts';

export type Wait = 'commit' | 'applied' | 'all';

/** What this node shows of itself and of the members. */
export interface NodeViews {
  /** Whether this node is in order. */
  ready(): ReadyView;
  /** Whether it should get clients. */
  traffic(): TrafficView;
  /** Throws NO_LEADER while the state on the disk is being read; answers where there is none. */
  status(): StatusView;
  members(): MemberView[];
  /** API address of a member; '' where it is not known. */
  apiOf(replica: string | null): string;
  /** Whether this node goes round a backend by its own probes, while there is no quorum to judge. */
  avoids(pool: string, backend: string): boolean;
  /** What this node leaves out of DNS answers by its own checks, while there is no quorum. */
  readonly dnsOverlay: DnsOverlay;
  /** This node's BGP sessions. */
  readonly neighbors: readonly BgpNeighborStatus[];
}

/** What can be served: revisions and ports. */
export interface ServingAnswers {
  /** Posts what was changed to the proxy threads. True where this node serves the revision: nobody needs to be asked. */
  servesAtOnce(revision: number): boolean;
  /** Resolves when it is served as far as `wait` asks; throws NOT_SERVED. */
  whenServed(question: ServedQuestion, wait: Wait, caller: Caller): Promise<void>;
  /** Whether this node serves it. */
  served(question: ServedQuestion): Promise<ServedAnswer>;
  /** Which of these ports this node could not open now. */
  portFaults(ports: readonly ListenerPort[]): Promise<readonly PortFault[]>;
  /** The same of all living nodes, by node; those that do not answer in time are left out. */
  portFaultsOfAll(ports: readonly ListenerPort[], caller: Caller): Promise<readonly NodePortFault[]>;
}

/** Members coming, going and leading. */
export interface MemberChanges {
  join(request: JoinRequest, by: By): Promise<JoinAnswer>;
  remove(id: string, force: boolean, by: By, caller: Caller): Promise<void>;
  /** Throws CONFLICT where a drain of that node would be dangerous, by what everybody says now. */
  refuseUnsafeDrain(id: string): Promise<void>;
  /** Answers the new leader's id. */
  transferLeadership(to: string | null, caller: Caller): Promise<string>;
}

/** What this node knows of the traffic of the last quarter of an hour. */
export interface SeriesAnswers {
  read(question: SeriesQuestion): NodeSeries;
  /** Backends with the most traffic on this node, and how much that was. */
  ranking(scope: SeriesScope): readonly (readonly [key: string, traffic: number])[];
  /** The newest so many steps of another node as it told them at that time, without its backends. */
  remembered(id: string, steps: number): NodeSeries;
  /** What the others are to remember of this one; null where there is nothing yet. */
  readonly last: RecentLoad | null;
}

export interface ApiContext {
  readonly nodeId: string;
  readonly version: string;
  readonly views: NodeViews;
  readonly serving: ServingAnswers;
  readonly members: MemberChanges;
  readonly traces: TraceAnswers;
  readonly failures: FailureAnswers;
  readonly series: SeriesAnswers;
  /** Throws NO_LEADER with the reason while the store opens or the cluster forms. */
  host(): ClusterHost;
  /** Throws the same while the state is not complete: for what needs no state of its own but shows its changes. */
  refuseUnopened(): void;
  metrics(): Promise<string>;
  /** What this node sends to each backend. */
  loads(): readonly BackendLoad[];
  /** Asks another member's API on behalf of the caller. */
  askMember(id: string, call: MemberCall): Promise<unknown>;
  /** What the kernel of this node remembers of the connections of a listener. */
  recall(service: string): Promise<KernelRecall>;
  /** Ends all threads of this node; starts them again, or ends the process. */
  end(how: 'restart' | 'stop'): void;
  /** Same answer on every node at the same revision. Throws NOT_FOUND for a listener that does not exist. */
  explain(request: ExplainRequest): object;
  /** What private keys are encrypted with before they are proposed. */
  readonly sealing: Sealing;
  /** The dashboard's files. */
  readonly pages: readonly StaticPage[];
  readonly watch: WatchHub;
  readonly events: EventList;
}
