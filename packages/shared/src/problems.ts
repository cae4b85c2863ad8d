/**
 * The current problems of a cluster. The control plane's feature `problems` has the only copy of the rules that find
 * them. This file imports nothing, so that the dashboard can use it.
 */

/**
 * The codes are stable, because alerts and scripts compare them. Among problems of equal severity, this is also the
 * order in a list. `docs/problems.md` describes each code.
 */
export const PROBLEM_CODES = [
  'no-quorum',
  'node-removed',
  'site-failing',
  'clients-giving-up',
  'address-without-holder',
  'name-without-site',
  'pool-down',
  'pool-overloaded',
  'node-overloaded',
  'memory-low',
  'node-down',
  'node-not-ready',
  'disk-stalled',
  'disk-full',
  'store-failing',
  'dns-site-down',
  'dns-site-degraded',
  'bgp-session-down',
  'steering-failing',
  'listener-failing',
  'backend-down',
  'backend-avoided',
  'certificate-expiring',
  'certificate-order-failed',
  'certificate-incomplete',
  'credentials-expiring',
  'credentials-incomplete',
  'change-undone',
  'discovery-failing',
  'provider-failing',
  'route-unprotected',
  'limit-degraded',
  'sessions-full',
  'notification-failing',
  'proxy-blocked',
  'clock-wrong',
  'node-healed',
  'node-warning',
  'not-configured',
  'node-drained',
  'node-restarting',
  'dns-site-drained',
  'backend-drained',
  'backend-starting',
  'change-unconfirmed',
  'upgrade-held',
  'host-taken',
] as const;

export type ProblemCode = (typeof PROBLEM_CODES)[number];

/**
 * From worst to least:
 * - critical: clients are failing now, or the cluster cannot change.
 * - warning: somebody should act, but clients are served.
 * - planned: the result of work that an operator has started, such as a drain.
 */
export const PROBLEM_SEVERITIES = ['critical', 'warning', 'planned'] as const;

export type ProblemSeverity = (typeof PROBLEM_SEVERITIES)[number];

export interface Problem {
  /** See `problemId`. It is the same on every node while the problem lasts, even if the severity changes. */
  readonly id: string;
  /** A newer node may send a code that this version does not know. */
  readonly code: ProblemCode;
  readonly severity: ProblemSeverity;
  /** What has the problem, such as `shop.example.com`, `api/b1` or `n2`. */
  readonly subject: string;
  /** An ISO time. */
  readonly since: string;
  /** One sentence that says what is wrong. It may quote a backend or another server. */
  readonly summary: string;
  /** One sentence that says what clients get. */
  readonly effect: string;
  /** One command that can be typed as it is. */
  readonly next: string;
  /** The id of the problem under which this one is grouped, such as the pool that is down for its sites and backends. */
  readonly causeId: string | null;
}

export const problemId = (code: ProblemCode, subject: string): string => `${code}:${subject}`;

/** Returns the worst severity, or null if there are no problems. */
export function worstSeverity(problems: readonly Pick<Problem, 'severity'>[]): ProblemSeverity | null {
  return PROBLEM_SEVERITIES.find((severity) => problems.some((problem) => problem.severity === severity)) ?? null;
}

/** Orders problems from worst to least. */
export function compareProblems(a: Problem, b: Problem): number {
  return (
    PROBLEM_SEVERITIES.indexOf(a.severity) - PROBLEM_SEVERITIES.indexOf(b.severity) ||
    PROBLEM_CODES.indexOf(a.code) - PROBLEM_CODES.indexOf(b.code) ||
    Number(a.subject > b.subject) - Number(a.subject < b.subject)
  );
}

/** True for the problems that nodes derive from the requests of a site, and forget when they restart. */
export const isAboutTraffic = (code: string): boolean => code === 'site-failing' || code === 'clients-giving-up';
