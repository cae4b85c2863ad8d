/** The hooks through which a feature takes part in the lifecycle of a cluster member. All are optional. */
import type { ProxyStats, RemovedNames, RoutingSnapshot, WatchChange } from '@flotilla/shared';
import type { Caller } from '../rpc/delegated-call.ts';
import type { Changes, DrainRow } from '../state-machine/index.ts';
import type { ProbeStates } from '../state/probe-states.ts';
import type { ReadinessFacts } from '../views/readiness.ts';
import type { Finding } from './finding.ts';

/** Objects that features share through `Member.provide`. Each feature adds its own by declaration merging. */
export interface MemberServices {
  /** Declared here, because its provider depends on the features that read it. */
  readonly probes: ProbeStates;
}

/**
 * The phases of a round of leader tasks. Tasks run one after the other, and within a phase in the order of the feature
 * list. In the phase `time`, the core advances log time and raises the feature level.
 */
export const LEADER_PHASES = ['providers', 'bootstrap', 'members', 'time', 'maintenance'] as const;

/**
 * Work that only the leader does. It must be idempotent, because the next leader may repeat it. A decision that rests on
 * the leader's own observations or timers must be proposed with `ClusterHost.proposeAsLeader`.
 */
export interface LeaderTask {
  /** The default is the last phase. */
  readonly phase?: (typeof LEADER_PHASES)[number];
  /** An error is logged, and the task runs again in the next round. `leaderSinceMs` is a value of `performance.now()`. */
  readonly run: (leaderSinceMs: number) => Promise<void> | void;
}

/** Conditions that affect the readiness of this node and its traffic. */
export interface NodeConditions
  extends Partial<Pick<ReadinessFacts, 'notFound' | 'listenerErrors' | 'stopping' | 'quarantine' | 'removed'>> {
  /** A drain that takes precedence over the one in the replicated state. */
  readonly drain?: Pick<DrainRow, 'phase' | 'phaseSinceMs' | 'deadlineMs'> | null;
}

export interface MemberHooks {
  /** Called several times a second while the node does not work. Rounds of node tasks wait for the log meanwhile. */
  onNotWorking?(): void;
  /** Called once, after the state has been read from disk. */
  readonly start?: () => void;
  /** Called before the first routing snapshot. If it returns false, the snapshot waits and the call is repeated. */
  readonly prepareRouting?: () => boolean;
  /** Called after each batch of log entries. */
  readonly onChange?: (changes: Changes) => void;
  /** The events for watchers that follow from a batch. They must be the same on every node. */
  readonly watchEvents?: (changes: Changes) => readonly WatchChange[];
  /** Called after a snapshot from another node has replaced the whole state. */
  readonly onRestore?: () => void;
  /** Called for each routing snapshot that goes to the proxy threads. See `RoutingUpdate` for `removed`. */
  readonly onRouting?: (snapshot: RoutingSnapshot, removed?: RemovedNames) => void;

  /** Called at the start of each round of node tasks, even without a leader. */
  readonly onNodeRound?: () => void;
  /** Periodic work of every member that has caught up. An error is logged, and ends the round unless it is a bug. */
  readonly nodeTasks?: readonly (() => Promise<void>)[];
  /** Called instead of the node tasks if the log is in an external database and this node is not in the member list. */
  readonly onNotMember?: () => Promise<void>;
  /** Called periodically on the leader, even without a quorum and while leader tasks are still running. */
  readonly onLeaderRound?: () => void;
  readonly leaderTasks?: readonly LeaderTask[];
  /** Run instead of all node tasks and leader tasks while the feature level is below the floor. Only for `gate`. */
  readonly belowFloor?: { readonly nodeTask: () => Promise<void>; readonly leaderTask: LeaderTask };

  readonly conditions?: () => NodeConditions;
  /** Throws if the API must not use the state of this node. */
  readonly checkAvailable?: () => void;
  /** Throws CONFLICT if draining the node `id` would be unsafe. Not called for forced drains. */
  readonly checkDrain?: (id: string, caller: Caller) => Promise<void>;
  /** What only this node can find. It reports that to its peers. Called every few seconds, so it must be cheap. */
  readonly findings?: () => readonly Finding[];
  /** Counters of traffic that does not pass through the proxy threads. */
  readonly trafficStats?: () => readonly ProxyStats[];

  /** Moves clients to other nodes before a shutdown. See `ControlHandle.withdraw`. */
  readonly withdraw?: (onWait: (waitMs: number) => void, leaveDrainMs?: number) => Promise<void>;
  /** Called in a shutdown when the proxy threads have ended. Waits until clients have received their last data. */
  readonly flush?: (withinMs: number) => Promise<void>;
  /** The first step of closing. All other features are still running, and commands can still be proposed. */
  readonly stop?: () => Promise<void>;
  /** The second step of closing: cancels timers and pending work. */
  readonly close?: () => void;
}
