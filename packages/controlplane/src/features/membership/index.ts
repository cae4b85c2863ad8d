/**
 * Membership: joining and removing nodes, liveness, drains, and the fencing and healing of diverged replicas.
 * @dependsOn configuration, credentials, health, locks, upgrades
 */
import { RaftError } from '@flotilla/raft';
import { FlotillaError } from '@flotilla/shared';
import type { Feature, NodeServices } from '../../node/feature.ts';
import type { MemberHooks } from '../../node/member-hooks.ts';
import type { Member } from '../../node/member.ts';
import { ClusterSearch } from './cluster-search.ts';
import { Fencing } from './fencing.ts';
import { leaderHandover } from './handover.ts';
import { clockFindings } from './clock-finding.ts';
import { healedFindings, Healing } from './healing.ts';
import { membershipLeaderTasks } from './leader-tasks.ts';
import { leave, leavingObstacle } from './leaving.ts';
import { MemberChanges } from './member-changes.ts';
import { rejoin } from './member-expiry.ts';
import { announceMember, reportReadiness, reportStop, stallReporter } from './node-tasks.ts';
import { Removal } from './removal.ts';
import { acceptReturns, cancelDeparture, requestReturns } from './returning.ts';
import { membershipRoutes } from './routes.ts';

export const membership: Feature = (node) => {
  const members = new MemberChanges(node);
  return {
    routes: (app) => membershipRoutes(app, { ...node.api, members }),
    attach: (member) => attach(node, member),
  };
};

function attach(node: NodeServices, member: Member): MemberHooks {
  const { settings, publisher, status, log } = node;
  const { host, peers } = member;
  const fencing = new Fencing(host, log);
  const handOver = leaderHandover(member, log);
  const search = new ClusterSearch(node, member);
  const healing = new Healing(node, member);
  const removal = new Removal(node, member, healing);
  member.feed.accept(!host.isRemoved);
  host.raft.on('diverged', (divergence) => {
    log.error({ ...divergence }, 'state differs at the same index');
    fencing.add(divergence);
    member.leaderTasks.run();
  });
  acceptReturns(member, log);
  const founders = settings.peers.filter(({ id }) => id !== host.nodeId);
  const stopReturning = requestReturns(member, () => [...search.found, ...founders]);
  let [isLeaving, isShuttingDown] = [false, false];
  const self = () => ({ connections: status.connections, drained: publisher.drained });
  return {
    nodeTasks: [
      async () => {
        if (isLeaving) return;
        await cancelDeparture(host);
        await announceMember(node, member);
      },
      () => reportReadiness(host, status.ready()),
    ],
    leaderTasks: membershipLeaderTasks({ host, peers, fencing, self, forgetAfterMs: settings.forgetAfterMs ?? 0, log }),
    async withdraw(onWait, leaveDrainMs) {
      isShuttingDown = true;
      if (leaveDrainMs === undefined) return undefined;
      const reason = leavingObstacle(host);
      if (reason !== null) return log.warn({ reason }, 'this node stops without leaving the cluster');
      isLeaving = true;
      // Both query the members, which would take that as a request to return.
      stopReturning();
      removal.close();
      return leave(member, leaveDrainMs, onWait, log);
    },
    async onNotMember() {
      if (isLeaving) return;
      const hasRejoined = await rejoin(host).catch((error: unknown) => {
        if (!(error instanceof RaftError) || error.code !== 'NOT_MEMBER') throw error;
        if (!removal.isRefused) log.error({ reason: error.message }, 'cannot rejoin the cluster');
        return false;
      });
      if (hasRejoined) log.info({}, 'rejoined the cluster after being removed for a long absence');
      removal.isRefused = !hasRejoined;
    },
    onNotWorking: stallReporter(node, member),
    onLeaderRound() {
      // This cannot be a leader task: those propose commands, which a leader with a full disk rejects.
      if (host.status().disk.full) void handOver();
    },
    onChange({ notices: { inspections = [] } }) {
      for (const inspection of inspections) fencing.compare(inspection);
    },
    conditions: () => ({
      notFound: () => search.reasons(),
      quarantine: healing.text,
      removed: host.isRemoved,
      stopping: isLeaving,
      drain: removal.drain,
    }),
    checkAvailable() {
      if (healing.fence !== null) throw new FlotillaError('QUARANTINED', healing.text);
    },
    // If only the control thread restarts, the proxy threads keep serving.
    stop: async () => (isShuttingDown ? reportStop(host, log) : undefined),
    findings: () => [
      ...healedFindings(host.state, settings.nodeId),
      ...(member.tasks.caughtUp && member.work.condition === 'working' && host.status().quorum
        ? clockFindings(settings.nodeId, host.state.meta.logTimeMs, Date.now())
        : []),
    ],
    close() {
      search.close();
      stopReturning();
      healing.close();
      removal.close();
    },
  };
}
