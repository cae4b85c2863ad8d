/**
 * Lets a node that expired or left return with its data. It queries any member for the member list on the Raft port,
 * whose handshake proves its identity, so it needs no API token. That member commits the request for the leader.
 */
import { type HostPort, parseHostPort } from '@flotilla/shared';
import { alignedInterval, logFailure, type Logger } from '@flotilla/shared/runtime';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import type { Member } from '../../node/member.ts';
import { SEARCH_EVERY_MS } from './limits.ts';
import { absenceOf, isLeaving, mayReturn } from './state/absence.ts';

/** Handles the queries of replicas that are not in the Raft configuration. */
export function acceptReturns({ host, options }: Member, log: Logger): void {
  const pending = new Set<string>();
  options.onNonMemberQuery((replica, raft) => {
    if (absenceOf(host.state, replica) === 'away' && !pending.has(replica)) {
      pending.add(replica);
      void host
        .proposeOwn({ type: 'member.return', id: nameOf(replica), replica, ...(raft === null ? {} : { raft }) })
        .catch((error: unknown) => logFailure(log, error, 'cannot readmit a node yet', { replica }))
        .finally(() => pending.delete(replica));
    }
    return mayBeAbsent(host, replica);
  });
}

/**
 * Whether a replica that the Raft configuration lacks may be merely absent. The configuration changes before entries
 * are applied, so a state that lags cannot rule that out.
 */
export function mayBeAbsent(host: ClusterHost, replica: string): boolean {
  return mayReturn(host.state, replica) || host.state.meta.index < host.status().commit;
}

/**
 * Queries one member after the other while this node has no quorum, because it cannot know whether it has expired.
 * `hints` adds addresses, because all members that it knows may have been replaced. Returns the stop function.
 */
export function requestReturns(member: Member, hints: () => readonly HostPort[]): () => void {
  const { host, options } = member;
  let turn = 0;
  return alignedInterval(SEARCH_EVERY_MS, () => {
    const { quorum, store } = host.status();
    if (quorum || store !== undefined) return;
    const others = [...host.state.members.entries()].filter(([id]) => id !== host.nodeId);
    for (const addresses of [others.flatMap(([, { raft }]) => parseHostPort(raft) ?? []), hints()]) {
      const address = addresses[turn % addresses.length];
      if (address !== undefined) void options.membersBy(address).catch(() => []);
    }
    turn++;
  });
}

/** Node task that undoes a departure which the leader has not completed, for example before this node restarted. */
export async function cancelDeparture(host: ClusterHost): Promise<void> {
  const { nodeId: id } = host;
  const { replica } = host.raft;
  if (isLeaving(host.state, id)) await host.proposeOwn({ type: 'drain.cancel', id });
  if (absenceOf(host.state, replica) === 'away') await host.proposeOwn({ type: 'member.return', id, replica });
}
