/**
 * Decides which work a backend may get. The proxy, the kernel engine, DNS, sites and the pin table all use this rule.
 * Results for the verdicts of released feature levels must not change, because the state machine depends on them.
 */
import type { BackendState, HealthSpec, RoutedVerdict, Verdict } from './snapshot.ts';

export interface BackendFacts {
  readonly state: BackendState;
  readonly weight: number;
  readonly verdict: RoutedVerdict;
  /** The backend is about to exit, so its sticky sessions move as soon as the pool has a healthy backend. */
  readonly shedsSessions?: boolean;
}

export interface Grade {
  /** The backend gets new requests, connections and sessions. */
  readonly takesNew: boolean;
  /** The backend gets a new request that cannot connect to any backend with `takesNew`. */
  readonly isLastResort: boolean;
  /** The backend gets further requests of its sticky sessions. */
  readonly keepsSessions: boolean;
  /** The backend's connections stay open even if its pool has `closeWhenDown`. */
  readonly keepsOpen: boolean;
}

/**
 * The further backends that a pool uses because it has no healthy one: those that await a check, or all of them.
 * `unchecked-first` keeps the failed ones in reserve, because in a pool that fails open they may be the only ones that work.
 */
export type Fallback = 'none' | 'unchecked' | 'unchecked-first' | 'all';

const NO_WORK: Grade = { takesNew: false, isLastResort: false, keepsSessions: false, keepsOpen: false };
const OPEN_WORK: Grade = { ...NO_WORK, keepsOpen: true };
const SESSIONS: Grade = { ...OPEN_WORK, keepsSessions: true };
const ALL_WORK: Grade = { ...SESSIONS, takesNew: true };

/** A backend is leaving if it is draining or has weight 0. */
const GRADES: Readonly<Record<RoutedVerdict, { readonly inService: Grade; readonly leaving: Grade }>> = {
  up: { inService: ALL_WORK, leaving: SESSIONS },
  // A new pool must carry traffic even if too few observers report.
  unknown: { inService: ALL_WORK, leaving: SESSIONS },
  resuming: { inService: { ...SESSIONS, isLastResort: true }, leaving: SESSIONS },
  starting: { inService: { ...OPEN_WORK, isLastResort: true }, leaving: OPEN_WORK },
  ejected: { inService: { ...OPEN_WORK, isLastResort: true }, leaving: OPEN_WORK },
  unproven: { inService: OPEN_WORK, leaving: OPEN_WORK },
  busy: { inService: OPEN_WORK, leaving: OPEN_WORK },
  down: { inService: NO_WORK, leaving: NO_WORK },
};

/** The verdicts that replace the real ones while a pool has no healthy backend. */
const TREATED_AS: Readonly<Record<Fallback, Partial<Record<'unchecked' | 'checked', RoutedVerdict>>>> = {
  none: {},
  unchecked: { unchecked: 'up' },
  'unchecked-first': { unchecked: 'up', checked: 'resuming' },
  all: { unchecked: 'up', checked: 'up' },
};

/** Grades a backend. Pass the result of {@link poolFallback} to learn what it gets, given the rest of its pool. */
export function gradeBackend(backend: BackendFacts, fallback: Fallback = 'none'): Grade {
  if (backend.state === 'maintenance') return NO_WORK;
  const { verdict } = backend;
  const treatedAs = TREATED_AS[verdict === 'unproven' ? 'none' : fallback];
  const grades = GRADES[treatedAs[awaitsCheck(verdict) ? 'unchecked' : 'checked'] ?? verdict];
  if (isInService(backend)) return grades.inService;
  const isShedding = backend.shedsSessions === true && fallback === 'none';
  return isShedding && grades.leaving.keepsSessions ? OPEN_WORK : grades.leaving;
}

/** A backend that fails a check with a `role` may work well in another role, such as a replica that would get writes. */
export function failsOpen(pool: { readonly failOpen: boolean; readonly health: Pick<HealthSpec, 'role'> }): boolean {
  return pool.failOpen && pool.health.role === undefined;
}

export function poolFallback(backends: readonly BackendFacts[], failOpen: boolean): Fallback {
  if (backends.some((backend) => gradeBackend(backend).takesNew)) return 'none';
  if (!failOpen) return 'unchecked';
  return backends.some((backend) => gradeBackend(backend, 'unchecked').takesNew) ? 'unchecked-first' : 'all';
}

/** Explains why a backend gets no new work, or returns '' if it does. */
export function exclusionReason(backend: BackendFacts, fallback: Fallback = 'none'): string {
  if (gradeBackend(backend, fallback).takesNew) return '';
  if (!isInService(backend)) return backend.state === 'enabled' ? 'weight 0' : backend.state;
  return awaitsCheck(backend.verdict) ? 'waiting for its health check' : reportedVerdict(backend.verdict);
}

/** True if the configuration lets a backend take new work, whatever its health. */
export function isInService({ state, weight }: Omit<BackendFacts, 'verdict'>): boolean {
  return state === 'enabled' && weight > 0;
}

/** True if a verdict lets a backend take new work, whatever its configuration. */
export function isHealthy(verdict: RoutedVerdict): boolean {
  return GRADES[verdict].inService.takesNew;
}

export function awaitsCheck(verdict: RoutedVerdict): verdict is 'starting' | 'resuming' | 'unproven' {
  return verdict === 'starting' || verdict === 'resuming' || verdict === 'unproven';
}

/** The verdict as the API and the metrics report it. */
export function reportedVerdict(verdict: RoutedVerdict): Verdict {
  if (verdict === 'busy') return 'down';
  return awaitsCheck(verdict) ? 'unknown' : verdict;
}

/**
 * A demoted Redis master that restarts claims its previous role until Sentinel reconfigures it, and would lose the writes
 * that it accepts. Only the full `healthyAfter` protects against that, whether or not the restart was planned.
 * The same holds for a PostgreSQL primary.
 */
export function checksForMaster(health: Pick<HealthSpec, 'role' | 'steps'>): boolean {
  const expected = (health.steps ?? []).map(({ expect, expectRegex }) => expect ?? expectRegex ?? '');
  return health.role === 'master' || health.role === 'primary' || expected.some((text) => text.includes('master'));
}
