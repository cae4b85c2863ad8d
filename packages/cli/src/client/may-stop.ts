/**
 * Decides whether the service survives without a node. The cluster decides that with the check that precedes each drain.
 * This file adds the cases in which a refusal would protect nothing, so that every cluster can be upgraded.
 */
import { conditionOf, FLOOR, isOnlyDrained, isWitness, type MemberStatus, type SteeringNode } from '@flotilla/shared';
import { clusterFacts, spareObstacle } from '@flotilla/shared/spare';
import { MAY_STOP_POLL_MS } from '../limits.ts';
import { Deadline, poll } from '../wait.ts';
import type { ApiClient } from './api-client.ts';
import { ApiError, nullOn, UPGRADE_WAYS } from './errors.ts';
import { LOCAL_READ } from './endpoint.ts';

export interface StopDecision {
  readonly mayStop: boolean;
  readonly reason: string;
}

/** A reservation only has to last until the cluster sees that the node is stopping. */
const RESERVATION_MS = 10_000;

const allow = (reason: string): StopDecision => ({ mayStop: true, reason });
const refuse = (reason: string): StopDecision => ({ mayStop: false, reason });

const isServing = (member: MemberStatus): boolean => conditionOf(member) === 'ready';
/** A drained node still serves the clients that reach it, and `undrain` returns it to service at once. */
const canServe = (member: MemberStatus): boolean =>
  isServing(member) || (conditionOf(member) === 'unready' && member.drain !== null && isOnlyDrained(member));
const isInService = (member: MemberStatus): boolean =>
  member.drain === null && (isServing(member) || (conditionOf(member) === 'unready' && isWitness(member)));

/** A refusal is checked again for `withinMs`, because the previous node may still be returning. */
export function mayStop(client: ApiClient, id: string, withinMs: number, reserves = false): Promise<StopDecision> {
  const check = async (): Promise<StopDecision> => {
    const decision = await decide(client, id);
    return decision.mayStop && reserves ? decideAlone(client, id) : decision;
  };
  return poll(check, {
    until: (decision) => decision.mayStop,
    everyMs: MAY_STOP_POLL_MS,
    deadline: new Deadline(withinMs),
  });
}

export const stopText = (id: string, decision: StopDecision): string =>
  `${id} ${decision.mayStop ? 'may' : 'must not'} stop: ${decision.reason}`;

/** Decides under a lease, because machines that check at the same moment would each count on the others. */
async function decideAlone(client: ApiClient, id: string): Promise<StopDecision> {
  const startMs = performance.now();
  try {
    const body = { holder: id, ttlMs: RESERVATION_MS };
    await client.call('POST /v1/leases/:name', { params: { name: 'flotilla-may-stop' }, body });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    // A cluster that can grant no lease, for example without a quorum, must still be upgradable.
    return error.code === 'CONFLICT' ? refuse(`another stop is reserved: ${error.message}`) : decide(client, id);
  }
  const decision = await decide(client, id);
  return performance.now() - startMs < RESERVATION_MS / 2 ? decision : refuse('the cluster responds too slowly');
}

async function decide(client: ApiClient, id: string): Promise<StopDecision> {
  // The client retries this read, so an election is not mistaken for the loss of the quorum.
  const confirmed = await client.get('GET /v1/members').catch(nullOn('NO_QUORUM', 'NO_LEADER'));
  const { items: members } = confirmed ?? (await client.once('GET /v1/members', { query: LOCAL_READ }));
  const own = members.find((member) => member.id === id);
  const others = members.filter((member) => member !== own);
  if (own?.alive !== true) return allow('it is not a running member');
  if (others.length === 0) return allow('it is the only node, so the service pauses until it is back');
  const isLast = canServe(own) && !others.some(canServe);
  if (!isLast && !members.some(isServing)) return allow('no node is in service');
  if (confirmed === null)
    return others.some(isServing)
      ? allow('the quorum is lost already, and another node serves')
      : refuse('it is the last node that serves, and it would not become ready again without a quorum');
  // The node would come back with this version, and refuse to start beside the others.
  if (others.some(({ alive }) => alive) && members.every(({ featureLevel }) => featureLevel < FLOOR.level))
    return refuse(`the cluster is too old for a rolling upgrade. ${UPGRADE_WAYS}`);

  const obstacle =
    (own.drain === null ? await drainObstacle(client, own) : null) ??
    (await quorumObstacle(client, own, members)) ??
    (isLast ? 'no other node can serve' : null);
  if (obstacle === null) return decideForAddresses(client, id, others);
  const missing = others.filter((member) => !isInService(member)).map((member) => member.id);
  if (missing.length > 0) return refuse(`${obstacle} (not in service: ${missing.join(', ')})`);
  const hasSpare = others.length > 1 && others.some(({ ready }) => ready);
  return hasSpare
    ? refuse(obstacle)
    : allow('the cluster has no spare node, so the service may pause until it is back');
}

/** Refuses if no other node could serve one of the node's virtual addresses as well as it does. */
async function decideForAddresses(
  client: ApiClient,
  id: string,
  others: readonly MemberStatus[],
): Promise<StopDecision> {
  const { addresses, nodes } = await client.get('GET /v1/steering');
  const own = nodes.find((node) => node.id === id);
  const standbys = nodes.filter((node) => others.some((member) => member.id === node.id && isInService(member)));
  const held = addresses.filter(({ name, holders }) => holders.includes(id) && own?.can.includes(name) === true);
  const visits = held.length === 0 ? [] : await visitStandbys(client, id);
  const doubted: string[] = [];
  for (const { name, address, mode } of held) {
    const { reached = [], closed = [] } = visits.find((item) => item.name === name) ?? {};
    const whyNot = ({ id: other, can, reasons, unreachable, lackingCount = 0 }: SteeringNode): string | null => {
      if (!can.includes(name))
        return `${other}: ${reasons.find((text) => text.includes(name)) ?? reasons[0] ?? 'it is starting'}`;
      if (closed.includes(other) || (unreachable?.includes(name) && !own?.unreachable?.includes(name)))
        return `${other}: it cannot be reached there, so check its firewall`;
      return lackingCount > (own?.lackingCount ?? 0) ? `${other}: it lacks files or sockets` : null;
    };
    const reasons = standbys.map(whyNot);
    if (!reasons.includes(null))
      return refuse(
        `no other node can serve ${address}${reasons.length === 0 ? '' : ` (${reasons.slice(0, 3).join('; ')})`}`,
      );
    // The other nodes serve an anycast address already.
    if (mode !== 'anycast' && !standbys.some((node) => reached.includes(node.id) && whyNot(node) === null))
      doubted.push(address);
  }
  if (doubted.length === 0) return allow('the service continues without it');
  const which = `${doubted.slice(0, 3).join(', ')}${doubted.length > 3 ? ' and more' : ''}`;
  return allow(`the service continues without it if clients can reach ${which} on another node, which is not known`);
}

/** A node that does not respond must still be allowed to stop. */
async function visitStandbys(client: ApiClient, node: string) {
  try {
    return (await client.call('POST /v1/steering/standbys', { body: { node }, retryForMs: 0 })).body.items;
  } catch (error) {
    if (error instanceof ApiError) return [];
    throw error;
  }
}

/** Returns why the cluster would refuse to drain the node, or null. */
async function drainObstacle(client: ApiClient, { id }: MemberStatus): Promise<string | null> {
  try {
    await client.call('PUT /v1/members/:id/drain', { params: { id }, query: { dryRun: true }, body: {} });
    return null;
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 'CONFLICT') throw error;
    return error.message.replace(/^[^:]*drain[^:]*: /, '').replace(/[;.] [^;.]*force.*/, '');
  }
}

/** Counts the votes that would remain, because the cluster does not check a drained node again. */
async function quorumObstacle(
  client: ApiClient,
  own: MemberStatus,
  members: readonly MemberStatus[],
): Promise<string | null> {
  const obstacle = spareObstacle('stop', own.id, clusterFacts(members));
  if (obstacle?.kind !== 'quorum' || (await client.get('GET /v1/status')).store) return null;
  return `${obstacle.leftCount} of ${obstacle.totalCount} voters would be left, which is less than a quorum`;
}
