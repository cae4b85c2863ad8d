/** Decides what the banner says. The nodes find the problems, so there are no rules for them here. */
import type { ApiResponse, MemberStatus } from '@flotilla/shared/api';
import type { Problem, ProblemSeverity } from '@flotilla/shared/problems';
import { abbreviated, count } from '../ui/format.ts';
import type { Tone } from '../ui/labels.tsx';
import { withBackendNames } from './backend-names.ts';
import type { ClusterState } from './state.ts';

export const SEVERITY_TONES: Readonly<Record<ProblemSeverity, Tone>> = {
  critical: 'bad',
  warning: 'warn',
  planned: 'quiet',
};

export interface Summary {
  readonly tone: Tone;
  readonly title: string;
  /** Worst first. If the title is the summary of the first, the banner does not repeat it. */
  readonly problems?: readonly Problem[];
  readonly details: readonly string[];
}

/** Providers add resources without creating a revision. A node is ready only if it has a listener. */
export const isUnconfigured = (cluster: {
  readonly status: { readonly revision: number };
  readonly members: readonly MemberStatus[];
  readonly health: readonly unknown[];
}): boolean =>
  cluster.status.revision === 0 && cluster.health.length === 0 && !cluster.members.some(({ ready }) => ready);

/** `list` is undefined until it has loaded. `errors` describes the requests that have failed. */
export function summary(
  { status, members, health }: Omit<ClusterState, 'role'>,
  list: ApiResponse<'GET /v1/problems'> | undefined,
  errors: readonly string[] = [],
): Summary {
  if (list === undefined && errors.length === 0)
    return { tone: 'quiet', title: 'Checking for problems …', details: [] };
  // The status is loaded more often than the list, and the banner must not contradict the pages.
  const problems = (list?.items ?? [])
    .filter(({ code }) => code !== 'no-quorum' || !status.quorum)
    .map((problem) => ({ ...problem, summary: withBackendNames(problem.summary) }));
  const details = [...errors];
  if (list?.isComplete === false) {
    const missing = list.nodes.flatMap(({ id, error }) => (error === null ? [] : id));
    const reason =
      missing.length > 0 ? `no report from ${abbreviated(missing)}` : 'a node is starting, or has not reported';
    details.push(`Problems may be missing: ${reason}.`);
  }
  const isUncertain = details.length > 0 || !status.quorum;
  if (list !== undefined && list.omittedCount > 0)
    details.push(`${count(list.omittedCount, 'more problem')} not listed.`);
  const [worst] = problems;
  if (worst !== undefined && !(isUncertain && worst.severity === 'planned'))
    return { tone: SEVERITY_TONES[worst.severity], title: worst.summary, problems, details };
  if (isUncertain) return { tone: 'warn', title: 'Health is unknown', problems, details };
  const ready = members.filter((member) => member.ready).length;
  const up = health.filter(({ verdict }) => verdict === 'up').length;
  return { tone: 'good', title: `Healthy: ${count(ready, 'node')} ready, ${count(up, 'backend')} up`, details };
}
