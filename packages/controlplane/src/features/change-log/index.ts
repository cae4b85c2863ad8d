/**
 * Writes a line to the node's log for each change of a verdict, an address holder or readiness. A journal on the
 * node's disk keeps these lines and the lasting problems for a week.
 * @dependsOn configuration, health, locks, notifications, steering
 */
import { alignedInterval } from '@flotilla/shared/runtime';
import { NODE_TASKS_MS } from '../../limits.ts';
import type { Feature, NodeServices } from '../../node/feature.ts';
import type { MemberHooks } from '../../node/member-hooks.ts';
import type { Member } from '../../node/member.ts';
import { ClusterChanges } from './cluster-changes.ts';
import { FloodLog, type WriteLine } from './flood-log.ts';
import { Journal } from './journal.ts';
import { OwnChanges } from './own-changes.ts';
import { Recorder } from './recorder.ts';
import { journalRoutes } from './routes.ts';

export const changeLog: Feature = (node) => {
  const journal = new Journal(node.settings.dataDir, node.log);
  const recorder = new Recorder(journal, node.api.nodeId);
  return {
    routes: (app) => journalRoutes(app, { ...node.api, journal, recorder }),
    attach: (member) => watchChanges(node, member, journal, recorder),
  };
};

function watchChanges(
  { log, status, gate, settings }: NodeServices,
  member: Member,
  journal: Journal,
  recorder: Recorder,
): MemberHooks {
  const { host } = member;
  const lines = new FloodLog(log, (line) => recorder.record(line));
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
    journal.expire(Date.now());
  };
  return {
    start() {
      recorder.started(settings.version);
      member.service('lastingProblems').subscribe(({ problem, endedAt }) => recorder.recordProblem(problem, endedAt));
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
    async stop() {
      if (stopTimer === undefined) return;
      // The process may end soon after `close`, which cannot wait for the disk.
      check();
      lines.flush(Infinity);
      await journal.settle();
    },
    close() {
      if (stopTimer === undefined) return;
      stopTimer();
      check();
      lines.flush(Infinity);
    },
  };
}
