/**
 * The services that the core provides to all routes, implemented in `node/node-context.ts`. The API itself is
 * stateless.
 */
import type { BackendLoad, MemberStatus, NodeStatus, PortError, ReadyResponse, ServedResponse } from '@flotilla/shared';
import type { ClusterHost } from '../host/cluster-host.ts';
import type { WatchHub } from '../host/watch-hub.ts';
import type { StaticPage } from '../ports.ts';
import type { Caller } from '../rpc/delegated-call.ts';
import type { MemberCall, NodePortError } from '../rpc/peer-client.ts';
import type { RecentLoad } from '../rpc/peers.ts';
import type { PortQuery } from '../rpc/port-check.ts';
import type { ServedQuery } from '../rpc/served.ts';
import type { Sealing } from '../secrets/seal-draft.ts';
import type { EventList } from '../views/events.ts';
import type { ReadyView } from '../views/readiness.ts';

export type Wait = 'commit' | 'applied' | 'all';

/** The status of this node and of the cluster members. */
export interface NodeViews {
  /** Reports whether this node is operational. */
  ready(): ReadyView;
  /** Reports whether this node should receive client traffic. */
  traffic(): ReadyResponse;
  /** Throws NO_LEADER while the state is being loaded from disk. Succeeds if the node has no stored state. */
  status(): NodeStatus;
  /** Contacts no peer. One that is not being polled is shown as the replicated state has it, even without a quorum. */
  members(): MemberStatus[];
  /** First polls the peers that have no recent result. */
  polledMembers(): Promise<MemberStatus[]>;
  /** Returns the API address of a member, or '' if it is unknown. */
  apiOf(replica: string | null): string;
}

/** Reports which revisions are active and which ports can be opened. */
export interface ServingStatus {
  /** Publishes pending changes to the proxy threads. Returns true if the revision is already active on this node. */
  servesAtOnce(revision: number): boolean;
  /** Resolves when the revision is active on the nodes that `wait` selects. Throws NOT_SERVED otherwise. */
  whenServed(query: ServedQuery, wait: Wait, caller: Caller): Promise<void>;
  /** Waits briefly until a change is in force on these nodes. Returns those that have not confirmed it. */
  unconfirmed(ids: readonly string[], change: { revision: number; index: number }, caller: Caller): Promise<string[]>;
  /** Reports whether the revision and the given listeners are active on this node. */
  served(query: ServedQuery): Promise<ServedResponse>;
  /** Returns an error for each of the ports that this node cannot open. */
  portErrors(query: PortQuery): Promise<readonly PortError[]>;
  /** Checks the ports on all live nodes. Nodes that do not respond in time are omitted. */
  clusterPortErrors(query: PortQuery, caller: Caller): Promise<readonly NodePortError[]>;
}

export interface ApiContext {
  readonly nodeId: string;
  readonly version: string;
  readonly views: NodeViews;
  readonly serving: ServingStatus;
  /** Throws NO_LEADER with the reason while the store opens or the cluster forms. */
  host(): ClusterHost;
  /** Throws NO_LEADER while the state is incomplete. Used by routes that stream changes without reading the state. */
  refuseUnopened(): void;
  metrics(): Promise<string>;
  /** Returns the load that this node sends to each backend. */
  loads(): readonly BackendLoad[];
  /** Calls another member's API on behalf of the caller. */
  callMember(id: string, call: MemberCall): Promise<unknown>;
  /** The latest traffic sample of this node, or null if there is none yet. */
  recentLoad(): RecentLoad | null;
  /** A digest of this node's own problems, or undefined while it starts. */
  problemsDigest(): string | undefined;
  /** The feature level of the cluster, or 0 until the state is complete. */
  featureLevel(): number;
  /** Stops all threads of this node, and then restarts them or exits the process. */
  end(how: 'restart' | 'stop'): void;
  /** Encrypts private keys before they are proposed. */
  readonly sealing: Sealing;
  /** The dashboard's files. */
  readonly pages: readonly StaticPage[];
  readonly watch: WatchHub;
  readonly events: EventList;
}
