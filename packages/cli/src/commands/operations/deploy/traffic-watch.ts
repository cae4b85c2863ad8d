/** Collects the outcomes of real requests during a deployment, and waits for a verdict on the servers that have returned. */
import { EVIDENCE_MIN_COUNT } from '@flotilla/shared/harm-rule';
import {
  decide,
  describeCoverage,
  hasEnough,
  hasOldFailed,
  inspect,
  type LastOld,
  PoolTraffic,
  type Regression,
} from '@flotilla/shared/releases';
import { nullOn } from '../../../client/index.ts';
import { FAILOVER } from '../../../limits.ts';
import { backendName, remark } from '../../../output/index.ts';
import { pages } from '../../../releases/index.ts';
import { Deadline, NotYet, waitFor } from '../../../wait.ts';
import type { DeployContext } from './context.ts';
import type { History } from './history.ts';
import type { Inventory } from './inventory.ts';
import { addressOf, type Backend, hasFailed, isServing, targetOf } from './servers.ts';
import { unlessGone } from './turn.ts';

const POLL_MS = 500;
const HEALTH_EVERY_MS = 2_000;
const PROGRESS_EVERY_MS = 3_000;
/** A release may crash soon after its start, and a small pool would have no old server left by then. */
const WATCH_DEFAULT_MS = 15_000;
const DOUBTS_MAX_COUNT = 5;
const CERTAIN_OUTAGE = { strength: 'certain', waitMs: 0, isDoubt: true, isOutage: true } as const;

export interface PoolFinding extends Omit<Regression, 'accept'> {
  readonly pool: string;
  /** A failed health check cannot be accepted. */
  readonly accept: Regression['accept'] | 'check';
}

export interface Step {
  readonly latest: readonly Backend[];
  readonly lastOld: LastOld;
  /** Until then, only enough requests end the wait. */
  readonly proofDeadline: Deadline | null;
}

export interface TrafficSummary {
  /** Set if the deployed pool has had too few requests to prove anything. */
  readonly shortage: string | null;
  /** What still looks worse, although it could be chance. */
  readonly doubts: readonly string[];
  readonly evidence: readonly string[];
}

export class TrafficWatch {
  readonly #context: DeployContext;
  readonly #inventory: Inventory;
  /** The addresses of the servers that may have another release than the previous one. */
  readonly #touched: ReadonlySet<string>;
  readonly #unproven: Set<string>;
  readonly #pools = new Map<string, PoolTraffic>();
  /** In the last sample, no node reported the uncounted pools, and at least one did not report the incomplete ones. */
  readonly #uncounted = new Set<string>();
  readonly #incomplete = new Set<string>();
  #history: History | undefined;
  #sampling: Promise<void> | undefined;

  constructor(context: DeployContext, inventory: Inventory, touched: ReadonlySet<string>, unproven: Set<string>) {
    this.#touched = touched;
    this.#context = context;
    this.#inventory = inventory;
    this.#unproven = unproven;
  }

  /** Takes the first sample, which has the time before the deployment. */
  start(pools: readonly string[], history: History): Promise<void> {
    this.#history = history;
    for (const pool of pools) this.of(pool);
    return this.sample();
  }

  /** Returns the counts of a pool, which is sampled from now on. */
  of(pool: string): PoolTraffic {
    return this.#pools.getOrInsertComputed(pool, () => {
      const { installedAgoMs, servedPaths } = this.#history ?? {};
      const untouched = this.#inventory.of(pool).filter((backend) => !this.#touched.has(addressOf(backend)));
      return new PoolTraffic({
        old: new Map(untouched.map((backend) => [backend.id, installedAgoMs?.get(targetOf(backend)) ?? Infinity])),
        accepted: this.#context.options.accept,
        servedPaths: pool === this.#context.pool ? servedPaths : undefined,
      });
    });
  }

  /** Callers share a running sample, because counts that arrive out of order would look like a restart. */
  sample(): Promise<void> {
    return (this.#sampling ??= this.#read().finally(() => (this.#sampling = undefined)));
  }

  async #read(): Promise<void> {
    const { client } = this.#context;
    const current = client.get('GET /v1/traffic', FAILOVER);
    const readPool = async ([name, traffic]: [string, PoolTraffic]): Promise<void> => {
      const call = { params: { name }, ...FAILOVER };
      const read = (query: { after?: string }) => client.get('GET /v1/pools/:name/outcomes', { ...call, query });
      // A node of 0.9.0 rejects `after`, and forbids it to a team.
      const reading = read({ after: traffic.cursor })
        .catch(nullOn('BAD_REQUEST', 'FORBIDDEN'))
        .then((outcomes) => outcomes ?? read({}));
      const [outcomes, { backends }] = await Promise.all([unlessGone(reading), current]);
      const missing = outcomes?.nodes.filter(({ error }) => error !== null) ?? [];
      const isUncounted = missing.length === (outcomes?.nodes.length ?? 0);
      this.#uncounted[isUncounted ? 'add' : 'delete'](name);
      this.#incomplete[isUncounted || missing.length > 0 ? 'add' : 'delete'](name);
      if (outcomes === null) return void this.#unproven.add('real requests were not compared: the pool is gone');
      if (traffic.renewed.size > 0)
        for (const { id } of missing)
          this.#unproven.add(`${id} has not reported all its requests: it is old or was down`);
      const own = backends.filter(({ pool }) => pool === name);
      traffic.add(outcomes, performance.now());
      traffic.hasTraffic ||= own.some(({ open = 0 }) => open > 0);
      const conditions = own.flatMap(({ backend, condition }) =>
        condition ? [[backend, condition.nodes] as const] : [],
      );
      traffic.addConditions(new Map(conditions), performance.now());
    };
    await Promise.all([current, ...[...this.#pools].map(readPool)]);
  }

  /** Call it when these backends have gone into maintenance, so that their sessions move and their files are gone. */
  async noteLeft(left: readonly Backend[]): Promise<void> {
    await this.sample();
    for (const [pool, own] of Map.groupBy(left, ({ pool }) => pool)) {
      const traffic = this.of(pool);
      const rest = this.#inventory.of(pool).filter(({ id }) => !own.some((backend) => backend.id === id));
      traffic.movedMs = performance.now();
      traffic.hasOldFiles = rest.some((backend) => isServing(backend) && !this.#touched.has(addressOf(backend)));
    }
  }

  /** Returns how many attempts a backend has had, or null if a node does not report them. */
  async attempts({ pool, id }: Backend): Promise<number | null> {
    await this.sample();
    return this.#incomplete.has(pool) ? null : this.of(pool).attempts(id);
  }

  /** Returns what is already certain to be wrong with the deployed servers. */
  async recheck(): Promise<PoolFinding[]> {
    await Promise.all([this.sample(), this.#inventory.read()]);
    return this.#findings(null).filter(({ strength }) => strength === 'certain');
  }

  /** Waits until the evidence allows the next step. Returns the findings that forbid it. */
  judge({ latest, lastOld, proofDeadline }: Step): Promise<PoolFinding[]> {
    const startMs = performance.now();
    const health = new Deadline(0);
    const attempt = async (): Promise<PoolFinding[] | NotYet> => {
      this.#context.checkpoint();
      await Promise.all([this.sample(), health.hasPassed && this.#inventory.read()]);
      if (health.hasPassed) health.restart(HEALTH_EVERY_MS);
      const findings = this.#findings(lastOld).filter(({ strength, waitMs }) => strength === 'certain' || waitMs > 0);
      const busy = latest.filter(({ pool }) => this.of(pool).hasTraffic);
      const isEnough = busy.every((backend) => hasEnough(this.of(backend.pool), backend.id, lastOld));
      const waitedMs = performance.now() - startMs;
      const requestsCount = Math.min(...busy.map((backend) => this.requestsTo(backend)));
      const decision = decide(findings, { isEnough, requestsCount, lastOld, waitedMs });
      if (typeof decision !== 'string') return decision;
      if (findings.length === 0 && latest.some(({ pool }) => this.hasOldFailed(pool))) {
        remark('  the previous release has begun to fail, so its servers are replaced without delay');
        return [];
      }
      if (lastOld === 'in-service' && this.#isTooYoung())
        return new NotYet(findings[0]?.text ?? 'watching the new release before the last old server goes');
      if (latest.every(({ pool }) => this.#uncounted.has(pool)) && findings.length === 0) return [];
      if (decision === 'wait') return new NotYet(findings[0]?.text ?? '');
      if (proofDeadline?.hasPassed === false && !this.isProven(latest))
        return new NotYet('waiting for real requests, because they failed in the previous deployment');
      return [];
    };
    return waitFor<PoolFinding[]>(attempt, {
      everyMs: POLL_MS,
      progressEveryMs: PROGRESS_EVERY_MS,
      onProgress({ reason }) {
        if (reason !== '') remark(`  ${reason}`);
      },
    });
  }

  hasOldFailed(pool: string): boolean {
    return hasOldFailed(this.of(pool), performance.now());
  }

  /** Whether browsers may be loading pages of the previous release, whose files the new one lacks. */
  mayHaveOldPages(pool: string): boolean {
    const { hasTraffic, oldTotal } = this.of(pool);
    // With `--only`, this is asked before the second sample.
    return (hasTraffic || oldTotal.requests > 0) && this.#inventory.of(pool).length > 1 && this.#isHttp(pool);
  }

  #isHttp(pool: string): boolean {
    return pages.httpRoutes(pool, this.#inventory.listeners).length > 0;
  }

  #isTooYoung(): boolean {
    const { pool, options } = this.#context;
    const hasTraffic = this.#pools.values().some((traffic) => traffic.hasTraffic);
    const [first] = this.of(pool).renewed.values();
    const watchMs = options.watch ?? (hasTraffic ? WATCH_DEFAULT_MS : 0);
    return first !== undefined && performance.now() - first.sinceMs < watchMs;
  }

  /**
   * Like `recheck`, for the moment at which the last old server is out of service. The deployed servers have all clients
   * only now, and with sticky sessions, open WebSockets or as backups, they may have had none before.
   */
  async lastChance(deployed: readonly Backend[]): Promise<PoolFinding[]> {
    const certain = await this.recheck();
    const doubted = new Set(this.#findings('out').flatMap(({ pool, waitMs }) => (waitMs > 0 ? pool : [])));
    const latest = deployed.filter(
      ({ pool, id }) => this.of(pool).hasTraffic && (doubted.has(pool) || !hasEnough(this.of(pool), id, 'out')),
    );
    return certain.length > 0 || latest.length === 0
      ? certain
      : this.judge({ latest, lastOld: 'out', proofDeadline: null });
  }

  requestsTo({ pool, id }: Backend): number {
    return this.of(pool).renewed.get(id)?.total.requests ?? 0;
  }

  isProven(backends: readonly Backend[]): boolean {
    return backends.reduce((count, backend) => count + this.requestsTo(backend), 0) >= EVIDENCE_MIN_COUNT;
  }

  /** Returns the evidence of all pools, and notes what was not tested. */
  summarize(): TrafficSummary {
    const evidence: string[] = [];
    let shortage: string | null = null;
    for (const [pool, { renewed, newTotal: now, oldTotal: old, comparison }] of this.#pools) {
      const tooFew = `pool ${pool} had too few real requests to compare the releases (${now.requests})`;
      if (now.requests >= EVIDENCE_MIN_COUNT)
        evidence.push(
          `pool ${pool}: ${now.errors} of ${now.requests} requests failed; the previous release had ${old.errors} of ${old.requests}`,
        );
      else if (pool === this.#context.pool) shortage = tooFew;
      else if (renewed.size > 0) this.#unproven.add(tooFew);
      if (renewed.size === 0) continue;
      const { compared, gone, untried } = describeCoverage(comparison);
      if (compared !== '') evidence.push(`pool ${pool}: compared ${compared}`);
      if (gone !== '') this.#unproven.add(`pool ${pool}: the new release has removed or moved ${gone}`);
      if (untried !== '') this.#unproven.add(`pool ${pool}: nobody has requested ${untried} from the new release`);
    }
    const doubts = this.#findings(null).flatMap(({ isDoubt, text }) => (isDoubt ? text : []));
    return { shortage, doubts: doubts.slice(0, DOUBTS_MAX_COUNT), evidence };
  }

  /** With affinity, returns the share of new visitors that reach the new release. */
  #newShare(pool: string): number | undefined {
    if (!this.#inventory.pool(pool).affinity) return undefined;
    const serving = this.#inventory.of(pool).filter(isServing);
    return serving.filter(({ id }) => this.of(pool).renewed.has(id)).length / Math.max(1, serving.length);
  }

  #findings(lastOld: LastOld): PoolFinding[] {
    return [...this.#pools].flatMap(([pool, traffic]) => {
      const nameOf = (backend: string): string => backendName({ pool, backend });
      const found = inspect(traffic, { lastOld, newShare: this.#newShare(pool), nameOf, nowMs: performance.now() });
      // An ejection for errors that the old servers have too says nothing about the release.
      const isExcused = (backend: Backend): boolean =>
        backend.verdict === 'ejected' &&
        this.requestsTo(backend) > 0 &&
        !found.some(({ backends }) => backends.includes(backend.id));
      const failed = this.#inventory
        .of(pool)
        .filter((each) => traffic.renewed.has(each.id) && each.state === 'enabled' && hasFailed(each))
        .filter((each) => !isExcused(each))
        .map((each) => {
          const text = `${targetOf(each)} has failed since its deployment: ${each.reason}`;
          const accept = each.verdict === 'ejected' ? ('errors' as const) : ('check' as const);
          return { ...CERTAIN_OUTAGE, accept, backends: [each.id], text, reason: text };
        });
      const named = found.map((finding) => ({
        ...finding,
        text: `pool ${pool}: ${finding.text}`,
        reason: `pool ${pool}: ${finding.reason}`,
      }));
      return [...failed, ...named].map((finding) => ({ ...finding, pool }));
    });
  }
}
