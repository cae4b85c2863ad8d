/** Summarizes which nodes avoid or limit a backend, so that the CLI and the dashboard show the same words. */
import type { AvoidReason, ClusterCondition } from '@flotilla/shared';

const NAMED_NODES_MAX_COUNT = 4;
/** More different limits than this are shown as a range. */
const LIMITS_MAX_COUNT = 3;

const AVOID_TEXTS: Readonly<Record<AvoidReason, string>> = {
  errors: 'more errors than its peers',
  slow: 'slower than its peers',
};

type Reports = ClusterCondition['nodes'];

export function clusterCondition(reports: Reports): ClusterCondition {
  const nodes = reports.toSorted((a, b) => (a.node < b.node ? -1 : 1));
  const avoidances = [...Map.groupBy(nodes, ({ avoided }) => avoided)].flatMap(([reason, group]) =>
    reason === null ? [] : `${AVOID_TEXTS[reason]} ${where(group)}`,
  );
  const limited = nodes.filter(({ limit }) => limit !== null);
  const reason = [...avoidances, ...(limited.length === 0 ? [] : [`limit ${limitsText(limited)}`])].join('; ');
  return { state: avoidances.length > 0 ? 'avoided' : 'overloaded', reason, nodes };
}

function limitsText(limited: Reports): string {
  const groups = Map.groupBy(limited, ({ limit }) => limit ?? 0);
  if (groups.size <= LIMITS_MAX_COUNT)
    return [...groups].map(([limit, group]) => `${limit} ${where(group)}`).join(', ');
  return `${Math.min(...groups.keys())} to ${Math.max(...groups.keys())} ${where(limited)}`;
}

const where = (group: Reports): string =>
  `(${group.length > NAMED_NODES_MAX_COUNT ? `${group.length} nodes` : group.map(({ node }) => node).join(', ')})`;
