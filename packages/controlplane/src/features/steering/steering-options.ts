/** What the steering controller needs from its node. */
import type { StartSteering } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { Publisher } from '../../publish/publisher.ts';
import type { NodeTls } from '../../rpc/node-tls.ts';
import type { MemberCall } from '../../rpc/peer-client.ts';
import type { LocalNode } from './agent-view.ts';
import type { DnsListenOptions } from './dns/feed.ts';
import type { LocalDns } from './dns/local.ts';
import type { AnswersChange } from './dns/name-status.ts';
import type { KeepAliveSetup } from './keep-alive/link.ts';

export interface SteeringOptions {
  readonly host: ClusterHost;
  readonly publisher: Publisher;
  readonly start: StartSteering | undefined;
  readonly listen: Omit<DnsListenOptions, 'node'>;
  readonly dns: LocalDns;
  readonly ready: () => boolean;
  /** The working peers, if this node does not work. */
  readonly successors: () => readonly string[];
  readonly isDelayed: NonNullable<LocalNode['isDelayed']>;
  /** Whether the node has loaded all the state that it has locally. */
  readonly isOpen: () => boolean;
  /** False once a removed node has drained and closed its listeners. It must then attract no traffic. */
  readonly accepts: () => boolean;
  readonly peers: () => readonly { readonly id: string; readonly api: string }[];
  readonly callMember: (id: string, call: MemberCall) => Promise<unknown>;
  readonly tls: () => NodeTls | null;
  readonly keepAlive: KeepAliveSetup;
  /** Called when endpoints are added to or removed from DNS answers. */
  readonly onAnswers: (change: AnswersChange) => void;
  readonly log: Logger;
}
