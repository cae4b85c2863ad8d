/** The leader tasks of membership: fencing, liveness, drain phases, the choice of voters, and replacing and removing members. */
import { conditionOf, isRunning } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { LeaderTask } from '../../node/member-hooks.ts';
import type { Peers } from '../../rpc/peers.ts';
import { callHooks } from '../../state-machine/index.ts';
import { memberCondition } from '../../state/members.ts';
import { Departures } from './departures.ts';
import { drainStep } from './drain.ts';
import type { Fencing } from './fencing.ts';
import { countsAsAlive } from './liveness.ts';
import { MemberExpiry } from './member-expiry.ts';
import { changeMembers } from './membership.ts';
import { replaceFenced } from './replacement.ts';
import { Autopilot } from './state/autopilot.ts';
import { commandsForObservations, type Observation } from './transitions.ts';

export interface MembershipTaskOptions {
  readonly host: ClusterHost;
  readonly peers: Peers;
  readonly fencing: Fencing;
  /** The drain progress of this node, which `peers` does not cover. */
  readonly self: () => { readonly connections: number; readonly drained: boolean };
  /** Members that are down for longer than this are removed. 0 disables the removal. */
  readonly forgetAfterMs: number;
  readonly log: Logger;
}

export function membershipLeaderTasks(options: MembershipTaskOptions): LeaderTask[] {
  const { host, fencing, log } = options;
  const expiry = new MemberExpiry(host, options.forgetAfterMs);
  const departures = new Departures(host, options.forgetAfterMs, log);
  const replace = async (): Promise<void> => {
    const id = await replaceFenced(host);
    if (id !== null) log.warn({ id }, 'replacing a fenced replica with a new one');
  };
  const autopilot = new Autopilot((id) => options.peers.view(id).diskFull);
  const changeVoters = async (): Promise<void> => {
    const change = autopilot.next(host.status(), host.state, performance.now());
    if (change === null) return;
    const { step, reason } = change;
    await changeMembers(host, [step], true);
    const text = step.op === 'add-voter' ? 'learner caught up; it is now a voter' : 'the member no longer votes';
    log.info({ replica: step.id, reason }, text);
  };
  const expire = async (): Promise<void> => {
    const id = await expiry.run();
    if (id !== null) log.info({ id }, 'removed a member that was down for too long');
  };
  return [
    { phase: 'members', run: () => fencing.run() },
    { phase: 'members', run: (leaderSinceMs) => updateLiveness(host, leaderSinceMs) },
    { phase: 'members', run: () => advanceDrains(options) },
    { run: replace },
    { run: changeVoters },
    { run: expire },
    { run: () => departures.run() },
  ];
}

async function updateLiveness(host: ClusterHost, leaderSinceMs: number): Promise<void> {
  const { peers, linked } = host.status();
  const silentMs = new Map(peers.map((peer) => [peer.id, peer.silentMs]));
  const leaderForMs = performance.now() - leaderSinceMs;
  const observations = [...host.state.members.entries()].map(([id, row]): Observation => {
    const facts = {
      wasAlive: isRunning(conditionOf(row)),
      silentMs: silentMs.get(row.replica) ?? Infinity,
      blockedMs: host.raft.blockedMs(silentMs.get(row.replica) ?? 0),
      linked: linked.includes(row.replica),
      leaderForMs,
    };
    return { row, event: id === host.nodeId || countsAsAlive(facts) ? 'responds' : 'timesOut' };
  });
  for (const command of commandsForObservations(observations)) await host.proposeAsLeader(command);
}

async function advanceDrains({ host, peers, self }: MembershipTaskOptions): Promise<void> {
  for (const [id, row] of host.state.drains.entries()) {
    const polled = id === host.nodeId ? { ...self(), reachable: true, ready: false, stalled: false } : peers.view(id);
    const { reachable, ready, drained, connections } = polled;
    const condition = memberCondition(host.state, id);
    const stalled = polled.stalled || condition === 'stalled';
    const alive = stalled || isRunning(condition);
    const addressCount = callHooks(host.state, 'heldAddresses', host.state, id).flat().length;
    const view = { alive, ready, stalled, drained, connections: reachable ? connections : null, addressCount };
    const step = drainStep(row, host.state.meta.logTimeMs, view);
    if (step !== null) await host.proposeAsLeader({ type: 'drain.phase', id, ...step });
  }
}
