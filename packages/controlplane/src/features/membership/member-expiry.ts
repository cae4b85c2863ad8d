/**
 * Where the log is in a database outside, no majority of the nodes is needed, and machines come and go: members that are away for long
 * leave the list by themselves. One that comes back takes part again, unless somebody removed it.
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

  /** `afterMs`: 0 for never. */
  constructor(host: ClusterHost, afterMs: number) {
    this.#host = host;
    this.#afterMs = afterMs;
  }

  /** A task of the leader. Answers who was forgotten, null where nobody was. */
  async run(): Promise<string | null> {
    const { state, nodeId } = this.#host;
    if (this.#afterMs === 0 || this.#host.status().store === undefined) return null;
    const away = [...state.members.entries()].filter(([id, row]) => !row.alive && !state.drains.has(id));
    const replicas = new Map(away.map(([, { replica }]) => [replica, this.#afterMs]));
    const overdue = this.#durations.overdue(replicas, this.#host.status().term, performance.now());
    const gone = away.find(([, { replica }]) => overdue.includes(replica));
    if (gone === undefined) return null;
    const by = { author: `${NODE_AUTHOR}${nodeId}`, source: '' };
    await remove(this.#host, gone[0], { force: true, callRoll: () => Promise.reject(new Error('not needed')), by });
    return gone[0];
  }
}

/** To be called by a node that is no member. Its state must be the newest. */
export async function rejoin(host: ClusterHost): Promise<boolean> {
  if (!wasForgotten(host.state, host.nodeId)) return false;
  await changeMembers(host, [{ op: 'add-voter', id: host.raft.replica }]);
  return true;
}

function wasForgotten(state: ReadonlyState, id: string): boolean {
  if (state.members.has(id)) return false;
  const removals = [...state.audit.entries()].filter(
    ([, { action, target }]) => action === 'member.remove' && target === id,
  );
  return removals.at(-1)?.[1].author.startsWith(NODE_AUTHOR) === true;
}
