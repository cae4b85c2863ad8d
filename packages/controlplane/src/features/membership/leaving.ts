/** Makes this node leave the cluster before it stops. It drains itself, and waits until the leader has removed it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { LEAVING_REASON } from '@flotilla/shared';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { PROPOSAL_TIMEOUT_MS } from '../../limits.ts';
import type { Member } from '../../node/member.ts';
import { DRAIN_MAX_MS } from '../../state-machine/index.ts';
import { propagationMs, steeringOf } from '../configuration/state/index.ts';
import { hasStayingMember } from './departures.ts';
import { isLeaving } from './state/absence.ts';

/** The time beyond the drain for which a node waits for its removal. */
const HANDOVER_MAX_MS = 30_000;
const POLL_MS = 100;

/** Returns why this node must stop without leaving, or null. */
export function leavingObstacle({ state, nodeId, isRemoved }: ClusterHost): string | null {
  if (isRemoved || !state.members.has(nodeId)) return 'it is not a member';
  // Leaving would delete the drain, and the node would return to service at its next start.
  return state.drains.has(nodeId) && !isLeaving(state, nodeId) ? 'it is drained' : null;
}

/** Open connections get `drainMs` to finish. `onWait` is called at once with the longest time that this can take. */
export async function leave(
  member: Member,
  drainMs: number,
  onWait: (waitMs: number) => void,
  log: Logger,
): Promise<void> {
  const { host } = member;
  const { nodeId: id } = host;
  const withdrawnMs = performance.now() + propagationMs(host.state);
  // If the holder of an address has died, no vote can move until its lease has ended.
  const limitMs = withdrawnMs + drainMs + steeringOf(host.state).leaseMs + HANDOVER_MAX_MS;
  onWait(limitMs - performance.now() + PROPOSAL_TIMEOUT_MS);
  log.info({}, LEAVING_REASON);
  const deadlineMs = Math.min(drainMs, DRAIN_MAX_MS);
  while (performance.now() < limitMs) {
    if (host.state.members.has(id) && !host.state.drains.has(id) && host.status().quorum)
      await host
        .proposeOwn({ type: 'drain.set', id, force: true, reason: LEAVING_REASON, deadlineMs, source: '' })
        .catch((error: unknown) => logFailure(log, error, 'cannot start the drain yet'));
    if (performance.now() >= withdrawnMs) {
      if (hasLeft(member)) return log.info({}, 'left the cluster');
      if (isClusterStopping(host)) return log.info({}, 'all running members are stopping, so this one stays a member');
    }
    await sleep(POLL_MS);
  }
  return log.warn({ quorum: host.status().quorum }, 'the cluster did not remove this node in time; stopping anyway');
}

/** A member that is down may be restarting, and would have no quorum if the others took their votes with them. */
function isClusterStopping(host: ClusterHost): boolean {
  if (host.status().store !== undefined) return !hasStayingMember(host);
  return [...host.state.members.keys()].every((id) => isLeaving(host.state, id));
}

function hasLeft({ host, options }: Member): boolean {
  const { conf, confPending, quorum, self, store } = host.status();
  const mayVote = store === undefined && (confPending || conf.voters.includes(self));
  if (!mayVote && !host.state.members.has(host.nodeId)) return true;
  // The leader stops replicating to a removed replica, which may therefore miss its removal.
  return !quorum && options.contacts().some(({ faults }) => faults.some(({ why }) => why === 'NOT_MEMBER'));
}
