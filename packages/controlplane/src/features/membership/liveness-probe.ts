/**
 * Polls all members for their current status before a drain or removal. Liveness in the log can be three seconds old,
 * which would allow a node to be removed just after another one has died.
 */
import { FlotillaError, hasAnnouncedStop } from '@flotilla/shared';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import type { Peers } from '../../rpc/peers.ts';
import type { MemberRow } from '../../state-machine/index.ts';
import { wantedVoterCount } from './state/autopilot.ts';
import type { DrainSet } from './state/commands.ts';
import { unsafeDrainReason } from './state/members.ts';

export interface LivenessPoll {
  /** The nodes that responded and are not stalled, including this one. */
  readonly present: ReadonlySet<string>;
  readonly ready: ReadonlySet<string>;
  /** The nodes that respond only until they have finished their open requests. */
  readonly stopping?: ReadonlySet<string>;
}

/** Whether a quorum can count on this node after a drain or removal of another one. */
export function keepsRunning({ present, stopping }: LivenessPoll, id: string): boolean {
  return present.has(id) && stopping?.has(id) !== true;
}

/** Polls all peers and waits for the slowest, for at most twice `peerPollTimeoutMs`. */
export async function pollLiveness(
  peers: Peers,
  own: {
    readonly id: string;
    readonly ready: boolean;
    readonly reasons: readonly string[];
    readonly stalled?: boolean;
  },
): Promise<LivenessPoll> {
  const present = new Set(own.stalled === true ? [] : [own.id]);
  const ready = new Set(own.ready ? [own.id] : []);
  const stopping = new Set(hasAnnouncedStop(own) ? [own.id] : []);
  for (const [id, view] of await peers.pollAll()) {
    if (view.reachable && !view.stalled) present.add(id);
    if (view.ready) ready.add(id);
    if (hasAnnouncedStop(view)) stopping.add(id);
  }
  return { present, ready, stopping };
}

/**
 * Throws CONFLICT if the poll shows that draining the node is unsafe. The state machine checks again when it applies
 * the drain.
 */
export function assertSafeDrain(host: ClusterHost, id: string, poll: LivenessPoll): void {
  const { state } = host;
  if (!state.members.has(id) || state.drains.has(id)) return;
  const seen = [...state.members.entries()].map(([name, row]): [string, MemberRow] => [
    name,
    {
      ...row,
      alive: row.alive && keepsRunning(poll, name),
      ready: row.ready && poll.ready.has(name),
    },
  ]);
  const reason = unsafeDrainReason({ members: new Map(seen), drains: state.drains }, id, {
    externalLog: host.status().store !== undefined,
    ...drainVoters(host),
  });
  if (reason === null) return;
  throw new FlotillaError('CONFLICT', `${id} is not drained: ${reason}; force=true does it nevertheless`);
}

/** Names the voters for the safety check of a drain, unless all members vote. An external store needs none. */
export function drainVoters(host: ClusterHost): Pick<DrainSet, 'voters'> {
  const { conf, store } = host.status();
  const wanted = wantedVoterCount(host.state);
  if (wanted === Infinity || (host.state.members.size <= wanted && conf.learners.length === 0)) return {};
  return { voters: store === undefined ? conf.voters.map(nameOf) : [] };
}
