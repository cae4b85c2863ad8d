/** Runs the periodic tasks that only the leader does: those of the features, the tick of log time, and raising the feature level. */
import { alignedInterval, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../host/cluster-host.ts';
import { replicasOf } from '../host/cluster-host.ts';
import { isBelowFloor } from '../host/floor.ts';
import { LEADER_TICK_MS, LIVENESS_CHECK_MS } from '../limits.ts';
import { clusterLevel, raisableLevel } from '../state-machine/index.ts';
import { LEADER_PHASES, type LeaderTask, type MemberHooks } from './member-hooks.ts';
import { logTaskFailure } from './task-failure.ts';

export interface LeaderTasksOptions {
  readonly host: ClusterHost;
  readonly hooks: readonly MemberHooks[];
  readonly log: Logger;
}

export class LeaderTasks {
  readonly #options: LeaderTasksOptions;
  readonly #stopTimer: () => void;
  #busy = false;
  #lastTickMs = -Infinity;
  /** The term in which this node leads, or null if it does not. */
  #term: number | null = null;
  #leaderSinceMs = 0;
  /** The latest term in which this node has applied all entries of earlier terms. */
  #caughtUpTerm = 0;

  constructor(options: LeaderTasksOptions) {
    this.#options = options;
    this.#stopTimer = alignedInterval(LIVENESS_CHECK_MS, () => this.run());
  }

  close(): void {
    this.#stopTimer();
  }

  /** Starts a round, unless one is running or this node is not the leader. */
  run(): void {
    const status = this.#options.host.status();
    if (status.role === 'leader') for (const hooks of this.#options.hooks) hooks.onLeaderRound?.();
    if (this.#busy) return;
    if (status.role !== 'leader') this.#term = null;
    else if (status.term !== this.#term) {
      this.#term = status.term;
      this.#leaderSinceMs = performance.now();
    }
    if (status.role !== 'leader' || !status.quorum) return;
    this.#busy = true;
    const level = clusterLevel(this.#options.host.state);
    void this.#round().finally(() => {
      this.#busy = false;
      // Tasks such as the initial configuration and the providers wait for a feature level.
      if (clusterLevel(this.#options.host.state) > level) this.run();
    });
  }

  /** Errors are caught per task, so that a task that keeps failing cannot stop log time. */
  async #round(): Promise<void> {
    const { host, log } = this.#options;
    if (!(await this.#catchUp())) return;
    for (const task of this.#tasks()) {
      if (host.status().role !== 'leader') return;
      try {
        await task.run(this.#leaderSinceMs);
      } catch (error) {
        logTaskFailure(log, error, 'a leader task failed');
      }
    }
  }

  /** The list changes when the condition of a feature begins or ends. */
  #tasks(): LeaderTask[] {
    const { host, hooks: all } = this.#options;
    const tick: LeaderTask = { phase: 'time', run: () => this.#tick() };
    if (isBelowFloor(host.state)) return [...all.flatMap(({ belowFloor }) => belowFloor?.leaderTask ?? []), tick];
    const tasks: LeaderTask[] = [
      tick,
      { phase: 'time', run: () => this.#raiseLevel() },
      ...all.flatMap((hooks) => hooks.leaderTasks ?? []),
    ];
    const rank = ({ phase = 'maintenance' }: LeaderTask): number => LEADER_PHASES.indexOf(phase);
    return tasks.sort((a, b) => rank(a) - rank(b));
  }

  /** A new leader may still be applying committed entries. Decisions based on that partial state could undo them. */
  async #catchUp(): Promise<boolean> {
    const { host, log } = this.#options;
    const { term } = host.status();
    if (this.#caughtUpTerm === term) return true;
    try {
      await host.read('linearizable');
      this.#caughtUpTerm = term;
      return true;
    } catch (error) {
      logTaskFailure(log, error, 'leader tasks wait until the state is complete');
      return false;
    }
  }

  /** Completes a rolling upgrade once every member has announced the new level. */
  async #raiseLevel(): Promise<void> {
    const { host, log } = this.#options;
    const level = raisableLevel(host.state, replicasOf(host.status().conf));
    if (level === null) return;
    await host.proposeOwn({ type: 'features.raise', level });
    log.info({ featureLevel: level }, 'feature level raised: all members support it');
  }

  async #tick(): Promise<void> {
    const nowMs = performance.now();
    // Timers fire a few milliseconds late. Ticking half an interval early is better than ticking a whole interval late.
    if (nowMs - this.#lastTickMs < LEADER_TICK_MS - LIVENESS_CHECK_MS / 2) return;
    this.#lastTickMs = nowMs;
    await this.#options.host.proposeOwn({ type: 'tick' });
  }
}
