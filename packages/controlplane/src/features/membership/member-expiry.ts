/**
 * Removes members that have been down for a long time. This applies only with an external log store, which needs no
 * majority of the nodes, so machines can come and go. An expired member rejoins when it returns, unlike one that an
 * operator removed.
 */
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { Durations } from '../../host/durations.ts';
import { changeMembers, remove } from './membership.ts';

const NODE_AUTHOR = 'node:';

export class MemberExpiry {
  readonly #host: ClusterHost;
  readonly #afterMs: number;
  readonly #durations = new Durations();

  /** An `afterMs` of 0 disables expiry. */
  constructor(host: ClusterHost, afterMs: number) {
    this.#host = host;
    this.#afterMs = afterMs;
  }

  /** Leader task that removes at most one expired member. Returns its id, or null. */
  async run(): Promise<string | null> {
    const { state, nodeId } = this.#host;
    if (this.#afterMs === 0 || this.#host.status().store === undefined) return null;
    const down = [...state.members.entries()].filter(([id, row]) => !row.alive && !state.drains.has(id));
    const replicas = new Map(down.map(([, { replica }]) => [replica, this.#afterMs]));
    const overdue = this.#durations.overdue(replicas, this.#host.status().term, performance.now());
    const expired = down.find(([, { replica }]) => overdue.includes(replica));
    if (expired === undefined) return null;
    const by = { author: `${NODE_AUTHOR}${nodeId}`, source: '' };
    await remove(this.#host, expired[0], {
      force: true,
      pollLiveness: () => Promise.reject(new Error('not needed')),
      by,
    });
    return expired[0];
  }
}

/**
 * Rejoins the cluster if this node's membership had expired, and returns true in that case. The local state must be up
 * to date.
 */
export async function rejoin(host: ClusterHost): Promise<boolean> {
  if (!wasExpired(host.state, host.nodeId)) return false;
  await changeMembers(host, [{ op: 'add-voter', id: host.raft.replica }]);
  return true;
}

function wasExpired(state: ReadonlyState, id: string): boolean {
  if (state.members.has(id)) return false;
  const removals = [...state.audit.entries()].filter(
    ([, { action, target }]) => action === 'member.remove' && target === id,
  );
  return removals.at(-1)?.[1].author.startsWith(NODE_AUTHOR) === true;
}
