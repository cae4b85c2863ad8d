/** What the core offers to all routes. `node/node-context.ts` implements it; the API itself has no state. */
import type { BackendLoad, MemberStatus, NodeStatus, PortError, ReadyResponse, ServedResponse } from '@flotilla/shared';
import type { ClusterHost } from '../host/cluster-host.ts';
import type { WatchHub } from '../host/watch-hub.ts';
import type { StaticPage } from '../ports.ts';
import type { Caller } from '../rpc/delegated-call.ts';
import type { MemberCall, NodePortFault } from '../rpc/peer-client.ts';
import type { RecentLoad } from '../rpc/peers.ts';
import type { ListenerPort } from '../rpc/port-check.ts';
import type { ServedQuestion } from '../rpc/served.ts';
import type { Sealing } from '../secrets/seal-draft.ts';
import type { EventList } from '../views/events.ts';
import type { ReadyView } from '../views/readiness.ts';

export type Wait = 'commit' | 'applied' | 'all';

/** What this node shows of itself and of the members. */
export interface NodeViews {
  /** Whether this node is in order. */
  ready(): ReadyView;
  /** Whether it should get clients. */
  traffic(): ReadyResponse;
  /** Throws NO_LEADER while the state on the disk is being read; answers where there is none. */
  status(): NodeStatus;
  members(): MemberStatus[];
  /** API address of a member; '' where it is not known. */
  apiOf(replica: string | null): string;
}

/** What can be served: revisions and ports. */
export interface ServingStatus {
  /** Posts what was changed to the proxy threads. True where this node serves the revision: nobody needs to be asked. */
  servesAtOnce(revision: number): boolean;
  /** Resolves when it is served as far as `wait` asks; throws NOT_SERVED. */
  whenServed(question: ServedQuestion, wait: Wait, caller: Caller): Promise<void>;
  /** Whether this node serves it. */
  served(question: ServedQuestion): Promise<ServedResponse>;
  /** Which of these ports this node could not open now. */
  portFaults(ports: readonly ListenerPort[]): Promise<readonly PortError[]>;
  /** The same of all living nodes, by node; those that do not answer in time are left out. */
  portFaultsOfAll(ports: readonly ListenerPort[], caller: Caller): Promise<readonly NodePortFault[]>;
}

export interface ApiContext {
  readonly nodeId: string;
  readonly version: string;
  readonly views: NodeViews;
  readonly serving: ServingStatus;
  /** Throws NO_LEADER with the reason while the store opens or the cluster forms. */
  host(): ClusterHost;
  /** Throws the same while the state is not complete: for what needs no state of its own but shows its changes. */
  refuseUnopened(): void;
  metrics(): Promise<string>;
  /** What this node sends to each backend. */
  loads(): readonly BackendLoad[];
  /** Asks another member's API on behalf of the caller. */
  askMember(id: string, call: MemberCall): Promise<unknown>;
  /** The latest traffic sample of this node, or null if there is none yet. */
  recentLoad(): RecentLoad | null;
  /** Ends all threads of this node; starts them again, or ends the process. */
  end(how: 'restart' | 'stop'): void;
  /** What private keys are encrypted with before they are proposed. */
  readonly sealing: Sealing;
  /** The dashboard's files. */
  readonly pages: readonly StaticPage[];
  readonly watch: WatchHub;
  readonly events: EventList;
}
