/** Decides, for one term of leadership, when the probes of each app run, and remembers their results. */
import { groupPath, type ProbeOutcome, type Problem, problemId } from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import type { ProbedApp, ProbeState, ProbeStates } from '../../state/probe-states.ts';
import type { AppPlan, ProbePlan } from '../apps/index.ts';
import { RUNNING_APPS_MAX_COUNT } from './limits.ts';

const EVERY_MS = 15_000;
/** After a failure, so that a problem rests on several of them, and ends soon after a repair. */
const FAILING_EVERY_MS = 5_000;
const HURRIED_EVERY_MS = 2_000;
const FAILING_AFTER_MS = 30_000;
/** The time alone could pass between two failures, while no node was able to send the probe. */
const FAILURES_MIN_COUNT = 3;

export interface ScheduleOptions {
  readonly plan: (app: string) => AppPlan;
  /** Never rejects. */
  readonly run: (app: string, pool: string | null) => Promise<readonly ProbeOutcome[]>;
  /** The problems that the cluster has recorded, perhaps under a previous leader. */
  readonly recorded: () => readonly Problem[];
  /** Called if probes of the app had failed, and all of them pass again. */
  readonly onRecovery: (app: string) => void;
  readonly nowMs: () => number;
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };

interface Track extends Writable<ProbeState> {
  readonly id: string;
  /** The entry of the app's `hosts` that it requests. */
  readonly site: string;
  /** A problem of its site from before this term. It lasts until the probe has passed. */
  inherited: Problem | null;
  /** Why it cannot be sent, or null. */
  obstacle: string | null;
}

interface AppTrack extends ProbedApp {
  routes: readonly string[];
  probes: readonly Track[];
  startedMs: number;
  isRunning: boolean;
  /** True from a failure until all probes pass. */
  hasFailed: boolean;
  hurried: { readonly atMs: number; readonly pool: string | null } | null;
}

const IDLE = { startedMs: 0, isRunning: false, hasFailed: false, hurried: null };

export class Schedule implements ProbeStates {
  readonly #options: ScheduleOptions;
  #apps = new Map<string, AppTrack>();
  #version: string | null = null;
  #runningCount = 0;

  constructor(options: ScheduleOptions) {
    this.#options = options;
  }

  apps(): ProbedApp[] {
    return [...this.#apps.values()];
  }

  hurry(name: string, pool: string | null): void {
    const app = this.#apps.get(name);
    if (app !== undefined) app.hurried = { atMs: this.#options.nowMs(), pool };
  }

  /** Starts the runs that are due. `version` must change with the configuration and the apps. */
  advance(names: Iterable<string>, version: string): void {
    if (version !== this.#version) this.#readApps(names);
    this.#version = version;
    this.#startDue();
  }

  findings(): Finding[] {
    return [...this.#apps.values()].flatMap(({ name, probes }) =>
      [...Map.groupBy(probes, ({ site }) => site)].flatMap(([site, tracks]) => findingsOf(name, site, tracks)),
    );
  }

  #readApps(names: Iterable<string>): void {
    const recorded = this.#version === null ? this.#options.recorded() : [];
    const newTrack = ({ id, site, host, probe }: ProbePlan): Track => {
      const problem = problemId('probe-failing', site);
      const inherited = recorded.find((each) => each.id === problem && each.severity === 'critical') ?? null;
      const label = `GET ${host}${groupPath(probe.path.replace(/\?.*/, ''))}`;
      return { id, site, label, passed: null, failure: null, inherited, obstacle: null };
    };
    const previous = this.#apps;
    this.#apps = new Map();
    for (const name of names) {
      const { routes, probes } = this.#options.plan(name);
      const app: AppTrack = previous.get(name) ?? { name, routes, probes: [], ...IDLE };
      const known = new Map(app.probes.map((track) => [track.id, track]));
      // A guard can use only a probe that has passed before, so a new one runs at once.
      if (probes.some(({ id }) => !known.has(id))) app.startedMs = -Infinity;
      app.routes = routes;
      app.probes = [...new Map(probes.map((plan) => [plan.id, known.get(plan.id) ?? newTrack(plan)])).values()];
      this.#apps.set(name, app);
    }
  }

  #startDue(): void {
    const nowMs = this.#options.nowMs();
    const isHurried = ({ hurried }: AppTrack): boolean => hurried !== null && nowMs - hurried.atMs < HURRIED_EVERY_MS;
    const dueMs = (app: AppTrack): number => {
      const isFailing = app.probes.some(({ failure }) => failure !== null);
      return app.startedMs + (isHurried(app) ? HURRIED_EVERY_MS : isFailing ? FAILING_EVERY_MS : EVERY_MS);
    };
    const due = [...this.#apps.values()].filter((app) => !app.isRunning && dueMs(app) <= nowMs);
    due.sort((a, b) => Math.max(0, dueMs(a)) - Math.max(0, dueMs(b)));
    for (const app of due.slice(0, RUNNING_APPS_MAX_COUNT - this.#runningCount))
      void this.#run(app, isHurried(app) ? (app.hurried?.pool ?? null) : null);
  }

  async #run(app: AppTrack, pool: string | null): Promise<void> {
    const { run, onRecovery, nowMs } = this.#options;
    const startedMs = (app.startedMs = nowMs());
    app.isRunning = true;
    this.#runningCount++;
    const outcomes = await run(app.name, pool);
    app.isRunning = false;
    this.#runningCount--;
    app.hasFailed ||= app.probes.some(({ failure, inherited }) => failure !== null || inherited !== null);
    for (const track of app.probes) {
      const outcome = outcomes.find(({ id }) => id === track.id);
      if (outcome !== undefined) record(track, outcome, startedMs, nowMs());
    }
    if (!app.hasFailed || app.probes.some(({ passed, failure }) => passed === null || failure !== null)) return;
    app.hasFailed = false;
    onRecovery(app.name);
  }
}

function record(track: Track, outcome: ProbeOutcome, startedMs: number, nowMs: number): void {
  const { result, detail } = outcome;
  if (result === 'unsent') return;
  track.obstacle = result === 'invalid' ? detail : null;
  if (result === 'failed') {
    const { first = outcome, sinceMs = startedMs, count = 0 } = track.failure ?? {};
    track.failure = { first, latest: outcome, sinceMs, forMs: nowMs - sinceMs, count: count + 1 };
    return;
  }
  track.failure = track.inherited = null;
  // A probe that does not run is evidence of nothing.
  track.passed = result === 'passed' ? outcome : null;
}

function findingsOf(app: string, site: string, tracks: readonly Track[]): Finding[] {
  const common = { code: 'probe-failing', subject: site, next: `flotilla status ${app}` } as const;
  const failing = tracks.flatMap(({ label, failure, inherited }) => {
    if (failure === null) return [];
    const hasLasted = failure.forMs >= FAILING_AFTER_MS && failure.count >= FAILURES_MIN_COUNT;
    return hasLasted || inherited !== null ? { label, ...failure.latest } : [];
  });
  const [first, ...others] = failing;
  if (first !== undefined) {
    const more = others.length === 0 ? '' : ` (and ${others.length} more)`;
    const summary = `The probe ${first.label} of app ${app} fails: ${first.detail}${more}`;
    const ofPool = first.pool === null ? [] : [problemId('pool-down', first.pool)];
    const causeIds = [problemId('host-without-route', site), ...ofPool, problemId('site-failing', site)];
    return [{ ...common, summary, causeIds, seenOn: [] }];
  }
  const inherited = tracks.find((track) => track.inherited !== null)?.inherited;
  if (inherited) return [{ ...common, summary: inherited.summary, seenOn: [] }];
  const invalid = tracks.find(({ obstacle }) => obstacle !== null);
  if (invalid === undefined) return [];
  const summary = `The probe ${invalid.label} of app ${app} cannot be sent: ${invalid.obstacle}`;
  const effect = 'Clients notice nothing, but the probe tests nothing.';
  return [{ ...common, severity: 'warning', summary, effect, next: `flotilla get app ${app}`, seenOn: [] }];
}
