/**
 * The first phase of a graceful shutdown: steers clients to other nodes, as in a drain. The supervisor closes
 * connections only afterwards.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '@flotilla/shared/runtime';
import type { Member } from '../../node/member.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { bgpPropagationMs, dnsPropagationMs, steeringOf } from '../configuration/state/index.ts';
import { nodesInDns } from './dns/zones.ts';
import { STEERING_CHECK_MS, WITHDRAW_MAX_MS, WITHDRAW_WAIT_MAX_MS } from './limits.ts';

/**
 * Steers clients away from this node. If routers or resolvers need time to converge, `onWait` is called immediately
 * with the delay.
 */
export async function withdraw(member: Member, log: Logger, onWait: (waitMs: number) => void): Promise<void> {
  const { host } = member;
  const steering = member.service('steering');
  const routersMs = steering.hasAnycast ? bgpPropagationMs(host.state) : 0;
  const resolversMs = resolversLeftMs(host.state, host.nodeId);
  const waitMs = Math.min(Math.max(routersMs, resolversMs), WITHDRAW_WAIT_MAX_MS);
  if (waitMs > 0) {
    log.info(
      { waitMs },
      'still serving until routers and resolvers stop using this node; a second signal stops it immediately',
    );
    onWait(waitMs);
  }
  if (resolversMs > waitMs)
    log.warn(
      { resolversMs },
      'resolvers cache this node for longer than a shutdown waits; use drain --then-stop instead',
    );
  await Promise.all([
    steering.leave(WITHDRAW_MAX_MS + Math.min(routersMs, waitMs)),
    waitForDnsRemoval(member, Math.min(resolversMs, waitMs)),
  ]);
  await steering.rejectNewConnections();
}

/**
 * How long resolvers may still send clients to a node that starts to shut down now. Time already spent in a drain
 * counts towards it.
 */
export function resolversLeftMs(state: ReadonlyState, id: string): number {
  const drain = state.drains.get(id);
  if (drain === undefined) return nodesInDns(state).includes(id) ? dnsPropagationMs(state) : 0;
  if (drain.phase !== 'withdrawing') return 0;
  const cachedMs = Math.min(dnsPropagationMs(state), drain.propagationMs);
  return Math.max(0, drain.startedMs + cachedMs - state.meta.logTimeMs);
}

/**
 * Waits for the node to leave DNS answers and for cached answers to expire. Skips the second wait if the removal is not
 * committed, as without a quorum, or if no other node is available.
 */
async function waitForDnsRemoval({ host, tasks }: Member, cachedMs: number): Promise<void> {
  if (cachedMs === 0) return;
  tasks.run();
  const isRemoved = await until(() => !nodesInDns(host.state).includes(host.nodeId), WITHDRAW_MAX_MS);
  // With sites, clients can move to another site even if this was its last node.
  const hasSites = (steeringOf(host.state).dns?.sites?.members.length ?? 0) > 1;
  if (isRemoved) await until(() => !hasSites && nodesInDns(host.state).length === 0, cachedMs);
}

/** Polls until the condition is true. Returns false on timeout. */
async function until(condition: () => boolean, withinMs: number): Promise<boolean> {
  const endMs = performance.now() + withinMs;
  while (!condition()) {
    if (performance.now() >= endMs) return false;
    await sleep(STEERING_CHECK_MS);
  }
  return true;
}
