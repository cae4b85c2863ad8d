/** What the probes of apps show about a guarded change. Pure. */
import { isProbeAccepted } from '@flotilla/shared';
import type { ProbedApp, ProbeState } from '../../../state/probe-states.ts';
import type { Harm } from './evidence.ts';
import type { Scope } from './scope.ts';
import type { GuardRow } from './tables.ts';

/** A new backend has passed its first checks within this time, and a restarted one is back. */
const FAILING_MS = 10_000;
const FAILURES_MIN_COUNT = 2;

export interface ProbeEvidence {
  /** The probes that passed before the change, and have kept failing since. */
  readonly harm: readonly Harm[];
  /** The other probes that fail now. */
  readonly failing: readonly Harm[];
  /** True if one of those would be harm if it went on failing. */
  readonly isPending: boolean;
  /** The keys of the affected routes for which passing probes stand in for traffic. */
  readonly provenRoutes: ReadonlySet<string>;
  readonly notes: readonly string[];
}

const listenerOf = (route: string): string => route.slice(0, route.indexOf('/'));

/** Whether the change affects a route of the app, or has removed the one that the probe had. */
function affectsRoutes({ routes, listeners, closed }: Scope, app: ProbedApp, { passed }: ProbeState): boolean {
  const previous = passed?.route ?? '';
  return (
    app.routes.some((key) => routes.has(key)) ||
    closed.has(listenerOf(previous)) ||
    listeners.values().some(({ removed }) => removed.includes(previous))
  );
}

/** The certificate that one app adds to a listener can break the handshakes of another, but not its responses. */
function affectsHandshake({ listeners }: Scope, { passed, failure }: ProbeState): boolean {
  return failure?.first.status === null && listeners.get(listenerOf(passed?.route ?? ''))?.isChanged === true;
}

const affects = (scope: Scope | null, app: ProbedApp, probe: ProbeState): boolean =>
  scope !== null && (affectsRoutes(scope, app, probe) || affectsHandshake(scope, probe));

export const affectedApps = (scope: Scope, apps: readonly ProbedApp[]): ProbedApp[] =>
  apps.filter((app) => app.probes.some((probe) => affects(scope, app, probe)));

/** `laterScope` returns what the changes after this one had affected at a revision. */
export function probeEvidence(
  { scope, row }: { readonly scope: Scope; readonly row: Pick<GuardRow, 'revision' | 'stepRevision' | 'shift'> },
  apps: readonly ProbedApp[],
  laterScope: (revision: number) => Scope | null,
): ProbeEvidence {
  const [harm, failing, notes]: [Harm[], Harm[], string[]] = [[], [], []];
  const provenRoutes = new Set<string>();
  let isPending = false;
  for (const app of affectedApps(scope, apps)) {
    const probes = app.probes.filter(
      ({ failure }) => failure === null || !isProbeAccepted(failure.latest, row.shift?.accept ?? []),
    );
    for (const probe of probes) {
      const { passed, failure } = probe;
      if (failure === null || !affects(scope, app, probe)) continue;
      const { first, latest, forMs, count } = failure;
      const isNew = passed !== null && first.revision >= row.revision;
      const isOwn = isNew && !affects(laterScope(first.revision), app, probe);
      const past = isNew ? 'it passed before' : 'it was not seen to pass just before the change';
      const text = `a probe of app ${app.name} fails: ${latest.detail}; ${past}`;
      const hasLasted = forMs >= FAILING_MS && count >= FAILURES_MIN_COUNT;
      (isOwn && hasLasted ? harm : failing).push({ kind: 'errors', text });
      isPending ||= isOwn;
    }
    const proven = routesProvenBy({ ...app, probes }, scope, row);
    for (const key of proven) provenRoutes.add(key);
    if (proven.length > 0) notes.push(`the probes of app ${app.name} pass`);
  }
  return { harm, failing, isPending, provenRoutes, notes };
}

/** Probes say nothing about a pool that they have not reached. In a shift, only the new pool counts. */
function routesProvenBy(app: ProbedApp, scope: Scope, row: Pick<GuardRow, 'stepRevision' | 'shift'>): string[] {
  const passes = app.probes.flatMap(({ passed, failure }) =>
    failure === null && passed !== null && passed.revision >= row.stepRevision ? passed : [],
  );
  if (passes.length === 0 || passes.length < app.probes.length) return [];
  const isReached = (pool: string): boolean =>
    pool === (row.shift?.to ?? pool) && passes.some((pass) => pass.pool === pool);
  return app.routes.filter((key) => {
    const pools = scope.routes.get(key)?.pools;
    return pools !== undefined && (pools.length === 0 || pools.some(isReached));
  });
}
