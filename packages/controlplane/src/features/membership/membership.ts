/**
 * Adds members as learners, and removes them if the quorum allows it. The autopilot decides which of them vote.
 *
 * The order of the updates matters. A learner enters the Raft configuration before the member table, because only Raft
 * reliably rejects a second replica with the same node id. On removal, a member also leaves the Raft configuration
 * first, so that its address is known for as long as it is needed.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ConfState, RaftError } from '@flotilla/raft';
import { FlotillaError, type JoinResponse } from '@flotilla/shared';
import { spareObstacle } from '@flotilla/shared/spare';
import type { RequestOrigin } from '../../api/exchange.ts';
import { type ClusterHost, nameOf, newReplicaId, replicasOf } from '../../host/cluster-host.ts';
import { PROPOSAL_TIMEOUT_MS } from '../../limits.ts';
import type { JoinRequest } from '../../rpc/node-call.ts';
import { unfinishedRotation, unfinishedText } from '../credentials/state/index.ts';
import { CONF_PENDING_RETRY_MS } from './limits.ts';
import { keepsRunning, type LivenessPoll } from './liveness-probe.ts';
import { absenceOf } from './state/absence.ts';
import { announceRejection } from './state/members.ts';
import { voterFacts } from './voter-facts.ts';

const NO_CONTEXT = new Uint8Array(0);

/** Adds a node as a learner. Idempotent for the same replica. */
export async function join(
  host: ClusterHost,
  request: JoinRequest,
  clusterName: string,
  by: RequestOrigin,
): Promise<JoinResponse> {
  if (request.clusterName !== undefined && request.clusterName !== clusterName)
    throw new FlotillaError('CONFLICT', `this is cluster ${clusterName}, not ${request.clusterName}`, {
      hint: 'Set FLOTILLA_JOIN to the API address of a member of the right cluster, or correct FLOTILLA_CLUSTER_NAME.',
    });
  const replica = request.replica ?? newReplicaId(request.id);
  if (nameOf(replica) !== request.id)
    throw new FlotillaError('BAD_REQUEST', `replica ${replica} does not belong to ${request.id}`);
  const { raft, api, id, version = '', featureLevel = 1 } = request;
  const rejection = announceRejection(host.state, { id, featureLevel });
  if (rejection !== null) throw new FlotillaError('CONFLICT', rejection);
  await retryWhilePending(() => addLearner(host, replica));
  await host.propose({ type: 'member.announce', id, replica, raft, api, version, featureLevel, ...by });
  const members = [...host.state.members.entries()].map(([, row]) => ({
    id: row.id,
    replica: row.replica,
    raft: row.raft,
  }));
  return { clusterId: host.raft.clusterId, clusterName, replica, members, revision: host.revision };
}

async function addLearner(host: ClusterHost, replica: string): Promise<void> {
  // This node may not have applied the start of a rotation yet.
  await host.read('linearizable');
  host.assertNotRemoved();
  const id = nameOf(replica);
  const findSameId = () => replicasOf(host.status().conf).find((other) => nameOf(other) === id);
  const refuse = (other: string): never => {
    throw new FlotillaError('CONFLICT', `${id} is already a member, with another data directory (${other})`, {
      hint: `If that data directory is lost, remove the member first: flotilla members remove ${id}. Otherwise choose another id.`,
    });
  };
  const known = findSameId();
  if (known === replica) return;
  if (known !== undefined) refuse(known);
  // A removed machine still has the old admin token, which is valid until the rotation ends.
  const rotation = unfinishedRotation(host.state);
  if (rotation !== undefined)
    throw new FlotillaError('CONFLICT', unfinishedText(rotation), { hint: 'Machines can join afterwards.' });
  // The node has expired since an earlier attempt to join.
  if (absenceOf(host.state, replica) === 'away') await host.proposeOwn({ type: 'member.return', id, replica });
  await changeMembers(host, [{ op: 'add-learner', id: replica }]).catch((error: unknown) => {
    // Another replica with this node id joined concurrently, and this node may not have seen that change yet.
    if (error instanceof RaftError && error.code === 'CONF_INVALID') refuse(findSameId() ?? 'joining at the same time');
    throw error;
  });
}

/** Removes a member from the Raft configuration, and then from the member table. Bans an absent node. */
export async function remove(
  host: ClusterHost,
  id: string,
  options: { readonly force: boolean; readonly pollLiveness: () => Promise<LivenessPoll>; readonly by: RequestOrigin },
): Promise<void> {
  const { force, pollLiveness, by } = options;
  const absent = host.state.absentMembers.get(id)?.replica;
  const isKnown = (): boolean =>
    host.state.members.has(id) || (host.state.absentMembers.get(id)?.status ?? 'banned') !== 'banned';
  await retryWhilePending(async () => {
    host.assertNotRemoved();
    const { conf, store } = host.status();
    const replicas = replicasOf(conf).filter((replica) => nameOf(replica) === id);
    if (replicas.length === 0 && !isKnown()) throw new FlotillaError('NOT_FOUND', `${id} is not a member`);
    // An external log store does not need a majority of the nodes.
    if (!force && store === undefined) assertQuorumRemains(host, { conf, id, poll: await pollLiveness() });
    const steps = replicas.map((replica) => ({ op: 'remove' as const, id: replica }));
    if (steps.length > 0) await changeMembers(host, steps);
  });
  if (isKnown()) await host.propose({ type: 'member.remove', id, ...by });
  // The node has returned meanwhile. It is still in the Raft configuration, and would announce itself again.
  if (absent !== undefined && !host.state.absentMembers.has(id) && replicasOf(host.status().conf).includes(absent))
    await remove(host, id, options);
}

/**
 * Throws CONFLICT if the removal would leave no quorum. Counts only voters that respond now, because the log lags
 * behind failures.
 */
function assertQuorumRemains(
  host: ClusterHost,
  { conf, id, poll }: { readonly conf: ConfState; readonly id: string; readonly poll: LivenessPoll },
): void {
  const replica = conf.voters.find((voter) => nameOf(voter) === id);
  if (replica === undefined) return;
  // The reasons in the log may date from before a restart, and the poll has the current ones.
  const observe = (voter: string) => ({
    alive: host.state.members.get(nameOf(voter))?.alive === true && keepsRunning(poll, nameOf(voter)),
    reasons: [],
  });
  const obstacle = spareObstacle('remove', replica, voterFacts(host.state, conf, observe));
  if (obstacle?.kind === 'quorum')
    throw new FlotillaError(
      'CONFLICT',
      `without ${id}, only ${obstacle.leftCount} of ${obstacle.totalCount} voters would be running`,
      {
        hint: 'Start other members first. To skip this check, use ?force=true.',
      },
    );
}

/**
 * Retries `attempt` while another configuration change is pending. Raft allows one change at a time, and each takes a
 * round trip or two. Throws CONF_PENDING after the proposal timeout.
 */
async function retryWhilePending(attempt: () => Promise<void>): Promise<void> {
  const deadlineMs = performance.now() + PROPOSAL_TIMEOUT_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      const isPending = error instanceof RaftError && error.code === 'CONF_PENDING';
      if (!isPending || performance.now() + CONF_PENDING_RETRY_MS >= deadlineMs) throw error;
    }
    await sleep(CONF_PENDING_RETRY_MS);
  }
}

/** Changes the Raft configuration. With `once`, the change is not retried under another leader. */
export async function changeMembers(
  host: ClusterHost,
  steps: readonly { readonly op: 'add-voter' | 'add-learner' | 'remove'; readonly id: string }[],
  once = false,
): Promise<void> {
  await host.raft.changeMembership({ steps, context: NO_CONTEXT }, { timeoutMs: PROPOSAL_TIMEOUT_MS, once });
}
