/**
 * What comes first when a node stops: clients are steered to other nodes, as in a drain. Its connections are touched only afterwards, by
 * the supervisor.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { steeringCheckMs, withdrawMaxMs, withdrawWaitMaxMs } from '../../limits.ts';
import { type ReadonlyState, resolversKeepMs, routersKeepMs } from '../../state-machine/index.ts';
import { answeredNodes } from './dns/zones.ts';
import type { NodeTasks } from '../../node/node-tasks.ts';
import type { Steering } from './steering.ts';

interface Parts {
  readonly host: ClusterHost;
  readonly steering: Steering;
  readonly tasks: NodeTasks;
}

/** `onWait`: called at once where routers or resolvers need time, with how much. */
export async function withdraw(parts: Parts, log: Logger, onWait: (waitMs: number) => void): Promise<void> {
  const { host, steering } = parts;
  const routersMs = steering.hasAnycast ? routersKeepMs(host.state) : 0;
  const resolversMs = resolversLeftMs(host.state, host.nodeId);
  const waitMs = Math.min(Math.max(routersMs, resolversMs), withdrawWaitMaxMs);
  if (waitMs > 0) {
    log.info(
      { waitMs },
      'serving on until routers and resolvers have forgotten this node; a second signal ends it now',
    );
    onWait(waitMs);
  }
  if (resolversMs > waitMs)
    log.warn({ resolversMs }, 'resolvers keep this node for longer than a stop waits; use drain --then-stop instead');
  const [hadAddresses] = await Promise.all([
    steering.leave(withdrawMaxMs + Math.min(routersMs, waitMs)),
    leaveAnswers(parts, Math.min(resolversMs, waitMs)),
  ]);
  if (hadAddresses) await steering.turnAway();
}

/** For how long resolvers can still send clients to a node that begins to stop now. A drain has done part of the waiting, or all. */
export function resolversLeftMs(state: ReadonlyState, id: string): number {
  const drain = state.drains.get(id);
  if (drain === undefined) return answeredNodes(state).includes(id) ? resolversKeepMs(state) : 0;
  if (drain.phase !== 'withdrawing') return 0;
  const keptMs = Math.min(resolversKeepMs(state), drain.propagationMs);
  return Math.max(0, drain.startedMs + keptMs - state.meta.logTimeMs);
}

/** It does not wait without a quorum, which would have to confirm that it has left the answers, or when no node is left that clients could go to. */
async function leaveAnswers({ host, tasks }: Parts, keptMs: number): Promise<void> {
  if (keptMs === 0) return;
  tasks.run();
  const isLeft = await until(() => !answeredNodes(host.state).includes(host.nodeId), withdrawMaxMs);
  if (isLeft) await until(() => answeredNodes(host.state).length === 0, keptMs);
}

/** False where the time was over first. */
async function until(holds: () => boolean, withinMs: number): Promise<boolean> {
  const endMs = performance.now() + withinMs;
  while (!holds()) {
    if (performance.now() >= endMs) return false;
    await sleep(steeringCheckMs);
  }
  return true;
}
