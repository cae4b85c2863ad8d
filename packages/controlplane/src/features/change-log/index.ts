/**
 * Writes a line to the node's log for each change of a verdict, an address holder or readiness.
 * @dependsOn configuration, health, locks, steering
 */
import { alignedInterval } from '@flotilla/shared/runtime';
import { NODE_TASKS_MS } from '../../limits.ts';
import type { Feature } from '../../node/feature.ts';
import { ClusterChanges } from './cluster-changes.ts';
import { FloodLog, type WriteLine } from './flood-log.ts';
import { OwnChanges } from './own-changes.ts';

export const changeLog: Feature = ({ log, status, gate }) => ({
  attach(member) {
    const { host } = member;
    const lines = new FloodLog(log);
    const write: WriteLine = (line) => lines.write(line, performance.now());
    const cluster = new ClusterChanges(host.nodeId, write);
    const own = new OwnChanges(write);
    let hasSkipped = true;
    let stopTimer: (() => void) | undefined;
    const check = (): void => {
      const view = status.traffic();
      if (gate.member !== null) {
        const overlay = member.service('healthOverlay');
        if (hasSkipped && member.tasks.caughtUp) {
          hasSkipped = false;
          cluster.reconcile(host.state);
        } else if (hasSkipped && overlay.isActive) {
          // A node that starts without a quorum serves with the verdicts from its disk, but cannot know its peers' state.
          cluster.reconcileVerdicts(host.state);
        }
        own.verdicts(overlay, host.state);
        const report = member.service('steering').status;
        if (report !== null) own.addresses(report.addresses, view);
      }
      own.readiness(view);
      lines.flush(performance.now());
    };
    return {
      start() {
        // Rounds of node tasks cannot replace this timer, because they stall on proposals when the quorum is lost.
        stopTimer = alignedInterval(NODE_TASKS_MS, check);
      },
      onChange(changes) {
        // The entries that a node applies before it has caught up are history, and must not look like new events.
        if (!member.tasks.caughtUp) {
          hasSkipped = true;
          return;
        }
        cluster.apply(host.state, changes);
        if (hasSkipped || [...changes.drains, ...changes.members].includes(host.nodeId)) check();
      },
      onRestore() {
        hasSkipped = true;
      },
      close() {
        if (stopTimer === undefined) return;
        stopTimer();
        check();
        lines.flush(Infinity);
      },
    };
  },
});
