/** Lets an expired node rejoin through an external log store. `departures.ts` decides which members expire. */
import { type ClusterHost, nameOf, replicasOf } from '../../host/cluster-host.ts';
import { Durations } from '../../host/durations.ts';
import { wasExpired } from '../../migrations/membership/expired-members.ts';
import { changeMembers } from './membership.ts';
import { absenceOf } from './state/absence.ts';

/** How long an expired replica may stay in the configuration without a heartbeat or a row, as it does while it rejoins. */
export const REJOIN_MAX_MS = 10_000;

export class MemberExpiry {
  readonly #host: ClusterHost;
  readonly #afterMs: number;
  readonly #durations = new Durations();

  /** An `afterMs` of 0 disables expiry. */
  constructor(host: ClusterHost, afterMs: number) {
    this.#host = host;
    this.#afterMs = afterMs;
  }

  /** Leader task that removes at most one expired replica that has not completed its return. Returns its id, or null. */
  async run(): Promise<string | null> {
    const host = this.#host;
    const { store, conf, linked, term } = host.status();
    if (this.#afterMs === 0 || store === undefined) return null;
    const timeoutsMs = new Map<string, number>();
    for (const replica of replicasOf(conf))
      if (!linked.includes(replica) && wasExpired(host.state, nameOf(replica))) timeoutsMs.set(replica, REJOIN_MAX_MS);
    const [replica] = this.#durations.overdue(timeoutsMs, term, performance.now());
    if (replica === undefined) return null;
    await changeMembers(host, [{ op: 'remove', id: replica }]);
    return nameOf(replica);
  }
}

/**
 * Rejoins the cluster if this node's membership had expired, and returns true in that case. The local state must be up
 * to date.
 */
export async function rejoin(host: ClusterHost): Promise<boolean> {
  const { nodeId: id, raft } = host;
  const absence = absenceOf(host.state, raft.replica);
  if (absence === 'away') await host.proposeOwn({ type: 'member.return', id, replica: raft.replica });
  else if (absence !== 'returning' && !wasExpired(host.state, id)) return false;
  await changeMembers(host, [{ op: 'add-voter', id: host.raft.replica }]);
  return true;
}
