/** Builds the API view, the metrics and the warnings of providers from the replicated state. */
import { type MemberStatus, problemId, type ProviderStatus } from '@flotilla/shared';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { type Family, sample } from '../../metrics/exposition.ts';
import { type Finding, findingOf, RESTART_GRACE_MS, WORK_GRACE_MS } from '../../node/finding.ts';
import { isFullMesh } from '../../state/full-mesh.ts';
import { DigestCache, type ReadonlyState } from '../../state-machine/index.ts';
import { CONFLICT_WARNINGS_MAX_COUNT, LISTED_REJECTIONS_MAX_COUNT } from './limits.ts';
import { nodeReports } from './node-reports.ts';
import type { Source } from './state/commands.ts';
import { readRejections } from './state/reads.ts';
import { type ReportRow, sourceKey } from './state/reports.ts';

export function providerViews(state: ReadonlyState, members: readonly MemberStatus[]): ProviderStatus[] {
  const counts = resourceCounts(state);
  const rejections = Map.groupBy(readRejections(state), sourceKey);
  return sortedReports(state, members).map((report) => {
    const { provider, node, condition, error, sinceMs, problems } = report;
    const rejected = [
      ...problems.map(({ object, reason }) => ({ kind: null, name: null, object, reason })),
      ...(rejections.get(sourceKey(report)) ?? []).map(({ kind, name, object, reason }) => ({
        kind,
        name,
        object,
        reason,
      })),
    ];
    return {
      name: provider,
      node: node ?? null,
      state: condition,
      error,
      since: sinceMs,
      resources: counts.get(sourceKey(report)) ?? {},
      rejectedCount: rejected.length,
      rejected: rejected.slice(0, LISTED_REJECTIONS_MAX_COUNT),
    };
  });
}

/** A node that is down cannot correct its last report, so that is shown as failing. */
function sortedReports(state: ReadonlyState, members: readonly MemberStatus[]): ReportRow[] {
  const sorted = [...state.providerReports.entries()].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return sorted.map(([, report]) => {
    const { node } = report;
    if (node === undefined || members.some(({ id, alive }) => id === node && alive)) return report;
    const row = state.members.get(node);
    // Without a quorum, the failure is not in the log, whose time has stopped.
    const sinceMs = row?.alive === false ? row.aliveSinceMs : state.meta.logTimeMs;
    return { ...report, condition: 'failing', error: `node ${node} does not respond`, problems: [], sinceMs };
  });
}

/** By source, then by kind. */
function resourceCounts({ submissions }: ReadonlyState): Map<string, Record<string, number>> {
  const counts = new Map<string, Record<string, number>>();
  for (const [, { kind, claims }] of submissions.entries())
    for (const claim of claims) {
      const ofSource = counts.getOrInsert(sourceKey(claim), {});
      ofSource[kind] = (ofSource[kind] ?? 0) + 1;
    }
  return counts;
}

export function sourceText({ provider, node }: Source): string {
  return `provider ${provider}${node === undefined ? '' : ` on ${node}`}`;
}

export function sourceSubject({ provider, node }: Source): string {
  return node === undefined ? provider : `${node}/${provider}`;
}

export function providerFindings(state: ReadonlyState, members: readonly MemberStatus[]): Finding[] {
  const rejections = Map.groupBy(readRejections(state), sourceKey);
  return sortedReports(state, members).flatMap((report) => {
    const { provider, node, condition, error, problems, sinceMs } = report;
    const [code, source] = ['provider-failing', sourceText(report)] as const;
    const subject = sourceSubject(report);
    const removal = `flotilla providers remove ${provider}${node === undefined ? '' : ` --node ${node}`}`;
    const advice = condition === 'disabled' ? `. Add the settings, or run: ${removal}` : '';
    const effect = node === undefined ? 'its resources stay in use but may be stale' : 'its last report is out of date';
    const rejected = [...problems, ...(rejections.get(sourceKey(report)) ?? [])];
    const [first] = rejected;
    const more = rejected.length > 1 ? ` (and ${rejected.length - 1} more; see flotilla providers)` : '';
    return [
      ...findingOf(condition === 'running' ? [] : [`${source}: ${error}; ${effect}${advice}`], {
        code,
        subject,
        sinceLogMs: sinceMs,
        graceMs: node === undefined ? RESTART_GRACE_MS : WORK_GRACE_MS,
        causeIds: node === undefined ? [] : [problemId('node-down', node)],
      }),
      ...findingOf(first === undefined ? [] : [`${source}: ${first.object} is rejected: ${first.reason}${more}`], {
        code,
        subject: `${subject}/rejected`,
        effect: 'What is rejected is not served as it was defined.',
        // Objects that refer to each other arrive one by one.
        graceMs: RESTART_GRACE_MS,
      }),
    ];
  });
}

/** The problems are evaluated far more often than routes change. */
const conflictsCache = new DigestCache<string[]>();

/** Warns about equal routes to different pools. Nodes cannot detect them, because each sees only its own source. */
export function routeConflicts(state: ReadonlyState): string[] {
  const providers = new Set(nodeReports(state).map(({ provider }) => provider));
  if (providers.size === 0) return [];
  const { providedRoutes, endpoints } = state;
  const inputs = [providedRoutes.lo, providedRoutes.hi, endpoints.lo, endpoints.hi, ...providers];
  return conflictsCache.get(providedRoutes, inputs, () => findConflicts(state, providers));
}

function findConflicts(state: ReadonlyState, providers: ReadonlySet<string>): string[] {
  const routes = [...state.providedRoutes.entries()]
    .filter(([, { owner }]) => providers.has(owner.provider))
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, row]) => row);
  const groups = Map.groupBy(routes, ({ listener, order, route }) => JSON.stringify([listener, order, route.match]));
  const warnings = [...groups.values()].flatMap(([first, ...others]) => {
    const hidden = others.find(({ route }) => state.endpoints.has(route.pool ?? ''));
    if (first === undefined || hidden === undefined) return [];
    const { owner, listener, route } = first;
    const target = `${route.match?.host ?? '*'}${route.match?.pathPrefix ?? ''}`;
    return `provider ${owner.provider}: ${owner.object} and ${hidden.owner.object} both claim ${target} on listener ${listener}, and only the former get requests. Change a host or path, or put them into one pool`;
  });
  return warnings.slice(0, CONFLICT_WARNINGS_MAX_COUNT);
}

/** In a large cluster, only the leader exports the providers of other nodes, or the series would grow quadratically. */
export function providerFamilies(host: ClusterHost, members: readonly MemberStatus[]): Family[] {
  const hasAll = isFullMesh(host.state) || host.status().role === 'leader';
  const views = providerViews(host.state, members).filter(
    ({ node }) => hasAll || node === null || node === host.nodeId,
  );
  const perProvider = (name: string, help: string, valueOf: (view: ProviderStatus) => number): Family => ({
    name,
    type: 'gauge',
    help,
    lines: views.map((view) => sample(name, { provider: view.name, member: view.node ?? '' }, valueOf(view))),
  });
  return [
    perProvider('flotilla_provider_up', '1 if the provider runs and can reach its source.', (view) =>
      Number(view.state === 'running'),
    ),
    perProvider('flotilla_provider_resources', 'Resources of the provider, including rejected ones.', (view) =>
      Object.values(view.resources).reduce((sum, count) => sum + count, 0),
    ),
    perProvider(
      'flotilla_provider_rejected_resources',
      'Resources and objects of the provider that are rejected.',
      (view) => view.rejectedCount,
    ),
  ];
}
