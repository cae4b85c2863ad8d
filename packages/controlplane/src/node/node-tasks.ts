/** Runs the periodic tasks that every node does for itself: on a timer, and at once after a relevant change. */
import { alignedInterval, type Logger } from '@flotilla/shared/runtime';
import { type ClusterHost, replicasOf } from '../host/cluster-host.ts';
import { isBelowFloor } from '../host/floor.ts';
import { NODE_TASKS_MS } from '../limits.ts';
import type { MemberHooks } from './member-hooks.ts';
import { isTaskBug, logTaskFailure } from './task-failure.ts';

export interface NodeTasksOptions {
  readonly host: ClusterHost;
  readonly hooks: readonly MemberHooks[];
  readonly log: Logger;
  /** Called at the start of each round, after the `onNodeRound` hooks. */
  readonly onRound: () => void;
}

export class NodeTasks {
  readonly #options: NodeTasksOptions;
  readonly #roundHooks: readonly MemberHooks[];
  readonly #taskHooks: readonly MemberHooks[];
  readonly #stopTimer: () => void;
  #busy = false;
  #again = false;
  #caughtUp = false;
  #closed = false;

  constructor(options: NodeTasksOptions) {
    this.#options = options;
    // An idle thread has cold caches, so a round does not touch the hooks of features that take no part in it.
    this.#roundHooks = options.hooks.filter((hooks) => 'onNodeRound' in hooks);
    this.#taskHooks = options.hooks.filter((hooks) => 'nodeTasks' in hooks);
    this.#stopTimer = alignedInterval(NODE_TASKS_MS, () => this.run());
  }

  /** True once a linearizable read has succeeded since the start, and the feature level has reached the floor. */
  get caughtUp(): boolean {
    return this.#caughtUp;
  }

  close(): void {
    this.#closed = true;
    this.#stopTimer();
  }

  run(): void {
    if (this.#closed) return;
    if (this.#busy) {
      this.#again = true;
      return;
    }
    this.#busy = true;
    void this.#round().finally(() => {
      this.#busy = false;
      if (!this.#again) return;
      this.#again = false;
      setImmediate(() => this.run());
    });
  }

  async #round(): Promise<void> {
    const { host, hooks, onRound, log } = this.#options;
    for (const feature of this.#roundHooks) feature.onNodeRound?.();
    onRound();
    const status = host.status();
    const isMember = replicasOf(status.conf).includes(status.self);
    // The tasks need a leader for reads and proposals. A removed node runs none, but may rejoin through an external
    // store, even if no member is left to lead.
    if (isMember ? status.leader === null : status.store === undefined) return;
    try {
      if (!isMember) {
        await host.read('linearizable');
        for (const feature of hooks) await feature.onNotMember?.();
        return;
      }
      if (!this.#caughtUp) {
        await host.read('linearizable');
        this.#caughtUp = !isBelowFloor(host.state);
        this.#again ||= this.#caughtUp;
        // The read may have revealed a removal, which an announcement would partly undo.
        if (!replicasOf(host.status().conf).includes(status.self)) return;
      }
      if (!this.#caughtUp) {
        for (const feature of hooks) await feature.belowFloor?.nodeTask();
        return;
      }
      for (const task of this.#taskHooks.flatMap((feature) => feature.nodeTasks ?? [])) {
        try {
          await task();
        } catch (error) {
          logTaskFailure(log, error, 'a task of this node failed');
          // Without a quorum, the next tasks would only time out too. A bug recurs, so it would block them for good.
          if (!isTaskBug(error)) return;
        }
      }
    } catch (error) {
      logTaskFailure(log, error, 'a task of this node failed');
    }
  }
}
