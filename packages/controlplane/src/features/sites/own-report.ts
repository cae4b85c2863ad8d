/** Describes what this node's site can serve. Without a quorum, it uses the node's own checks. */
import { canonicalIp, overlayVerdicts } from '@flotilla/shared';
import { SERIES_STEP_MS } from '../../limits.ts';
import { Load } from '../../metrics/load.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { isNodeAvailable } from '../steering/index.ts';
import type { Knowledge } from './knowledge.ts';
import type { SiteReport } from './message.ts';
import { nameReport } from './name-report.ts';

interface ReportSources {
  readonly node: Pick<NodeServices, 'status' | 'publisher' | 'api'>;
  readonly member: Member;
  readonly knowledge: Knowledge;
}

/** `isRead` is true if other nodes read the report, which justifies polling the traffic of a large cluster. */
export function ownReport(sources: ReportSources, isRead: boolean, nowMs: number): SiteReport {
  const { node, member, knowledge } = sources;
  const { state, nodeId, raft } = member.host;
  const { plan } = knowledge;
  const hasQuorum = member.host.status().quorum;
  const isReady = (id: string): boolean => {
    if (id === nodeId) return node.status.traffic().ready;
    const polled = hasQuorum ? null : isRead ? member.peers.watch(id) : member.peers.latest(id);
    return polled?.ready ?? isNodeAvailable(state, id);
  };
  const ids = state.members.sortedKeys();
  const ready = ids.filter(isReady);
  const addressesOf = (nodes: readonly string[]) =>
    new Set(nodes.flatMap((id) => state.members.get(id)?.publicAddresses ?? []).map((ip) => canonicalIp(ip) ?? ip));
  const nameSources = {
    state,
    paths: member.service('sites').paths,
    others: plan.members.flatMap(({ name }) => (name === plan.site ? [] : (knowledge.report(name)?.report ?? []))),
    // With a quorum, one node's own failures must not take the whole site out.
    localVerdict: member.service('healthOverlay').isActive ? overlayVerdicts(node.publisher.overlay) : () => undefined,
  };
  const names = plan.names.flatMap((item) =>
    item.targets
      .filter(({ site }) => site === plan.site)
      .map(({ addresses }) => [item.name, nameReport(nameSources, item, addresses)] as const),
  );
  const { dns } = member.service('steering');
  return {
    site: plan.site,
    cluster: raft.clusterId,
    node: nodeId,
    hasQuorum,
    index: state.meta.index,
    digest: plan.digest,
    readyNodes: ready.length,
    ...trafficOf(sources, isRead, nowMs),
    withdrawn: [...addressesOf(ids).union(new Set(state.siteAddresses.keys())).difference(addressesOf(ready))],
    names: Object.fromEntries(names),
    drains: Object.fromEntries(Array.from(knowledge.drains, ([site, { version }]) => [site, version])),
    challenges: dns.ownChallenges,
    servedChallenges: dns.servedChallenges.map(({ value }) => value),
  };
}

function trafficOf(
  sources: ReportSources,
  isRead: boolean,
  nowMs: number,
): Pick<SiteReport, 'requestsPerSecond' | 'connections'> {
  const { node, member } = sources;
  const { state, nodeId } = member.host;
  const total = new Load();
  for (const [id, { alive }] of state.members.entries()) {
    if (!alive && id !== nodeId) continue;
    const peer = id === nodeId ? null : isRead ? member.peers.watch(id) : member.peers.latest(id);
    const load = id === nodeId ? node.api.recentLoad() : (peer?.load ?? null);
    // A node that does not respond, as in a site without a quorum, probably serves no clients either.
    if (load === null && peer?.reachable !== false) return { requestsPerSecond: null, connections: null };
    total.add(load?.total ?? []);
  }
  const perSecond = (total.requests * 1_000) / SERIES_STEP_MS - checksPerSecond(sources, nowMs);
  return { requestsPerSecond: Math.max(0, Math.round(perSecond)), connections: total.connections };
}

/** A TCP listener counts each check of another site as a request, so the traffic of a drained site would never end. */
function checksPerSecond({ member, knowledge }: ReportSources, nowMs: number): number {
  const { members, site, intervalMs } = knowledge.plan;
  const listeners = Array.from(member.host.state.listeners.entries(), ([, row]) => row);
  const ports = new Set(
    listeners.flatMap(({ protocol, port }) => (protocol === 'tcp' || protocol === 'tls' ? port : [])),
  );
  const checksCount = knowledge.addressChecks.filter((check) => check.site === site && ports.has(check.port)).length;
  const others = members.filter(({ name }) => name !== site && knowledge.isFresh(name, nowMs));
  const nodesCount = others.reduce((sum, { name }) => sum + (knowledge.report(name)?.report.readyNodes ?? 0), 0);
  return (checksCount * nodesCount * 1_000) / intervalMs;
}
