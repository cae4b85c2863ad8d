/** Collects the outcomes of real requests during a deployment, and waits for a verdict on the servers that have returned. */
import { EVIDENCE_MIN_COUNT } from '@flotilla/shared/harm-rule';
import {
  awaitsKind,
  decide,
  describeKinds,
  type Regression,
  hasOldFailed,
  inspect,
  type LastOld,
  PoolTraffic,
} from '@flotilla/shared/releases';
import { FAILOVER } from '../../../limits.ts';
import { backendName, remark } from '../../../output/index.ts';
import { pages } from '../../../releases/index.ts';
import { Deadline, NotYet, waitFor } from '../../../wait.ts';
import type { DeployContext } from './context.ts';
import type { Inventory } from './inventory.ts';
import { type Backend, hasFailed, targetOf } from './servers.ts';
import { unlessGone } from './turn.ts';

const POLL_MS = 500;
const HEALTH_EVERY_MS = 2_000;
const PROGRESS_EVERY_MS = 3_000;
/** A release may crash soon after its start, and a small pool would have no old server left by then. */
const WATCH_DEFAULT_MS = 15_000;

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

export class TrafficWatch {
  readonly #context: DeployContext;
  readonly #inventory: Inventory;
  readonly #unproven: Set<string>;
  readonly #pools = new Map<string, PoolTraffic>();
  /** In the last sample, no node reported the uncounted pools, and at least one did not report the incomplete ones. */
  readonly #uncounted = new Set<string>();
  readonly #incomplete = new Set<string>();
  #sampling: Promise<void> | undefined;

  constructor(context: DeployContext, inventory: Inventory, unproven: Set<string>) {
    this.#context = context;
    this.#inventory = inventory;
    this.#unproven = unproven;
  }

  /** Returns the counts of a pool, which is sampled from now on. */
  of(pool: string): PoolTraffic {
    return this.#pools.getOrInsertComputed(pool, () => new PoolTraffic(this.#context.options.accept));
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
      const [outcomes, { backends }] = await Promise.all([
        unlessGone(client.get('GET /v1/pools/:name/outcomes', call)),
        current,
      ]);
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
      const findings = this.#findings(lastOld);
      const busy = latest.filter(({ pool }) => this.of(pool).hasTraffic);
      const isEnough = busy.every((backend) => this.#hasEnough(backend, lastOld));
      const waitedMs = performance.now() - startMs;
      const decision = decide(findings, { isEnough, lastOld, waitedMs });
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
      for (const { pool, backends, accept } of findings.filter(({ page }) => page === undefined))
        this.#unproven.add(
          `${backends.join(', ')} in pool ${pool} may be worse (${accept}), but too few requests show it`,
        );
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
    const { hasTraffic, earlierTotal } = this.of(pool);
    // With `--only`, this is asked before the second sample.
    return (hasTraffic || earlierTotal.requests > 0) && this.#inventory.of(pool).length > 1 && this.#isHttp(pool);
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
    const doubted = new Set(this.#findings('out').flatMap(({ pool, page }) => (page === undefined ? [] : pool)));
    const latest = deployed.filter(
      (backend) => this.of(backend.pool).hasTraffic && (doubted.has(backend.pool) || !this.#hasEnough(backend, 'out')),
    );
    return certain.length > 0 || latest.length === 0
      ? certain
      : this.judge({ latest, lastOld: 'out', proofDeadline: null });
  }

  requestsTo({ pool, id }: Backend): number {
    return this.of(pool).renewed.get(id)?.total.requests ?? 0;
  }

  #hasEnough(backend: Backend, lastOld: LastOld): boolean {
    return this.requestsTo(backend) >= EVIDENCE_MIN_COUNT && (lastOld === null || !awaitsKind(this.of(backend.pool)));
  }

  isProven(backends: readonly Backend[]): boolean {
    return backends.reduce((count, backend) => count + this.requestsTo(backend), 0) >= EVIDENCE_MIN_COUNT;
  }

  /** Reports the evidence of each pool, and notes where it is too little. */
  summarize(): void {
    for (const [pool, traffic] of this.#pools) {
      if (traffic.renewed.size === 0 || this.#uncounted.has(pool)) continue;
      const [now, old] = [traffic.newTotal, traffic.oldTotal];
      const { compared, unproven } = describeKinds(traffic, performance.now());
      for (const text of unproven) this.#unproven.add(`pool ${pool}: ${text}`);
      if (now.requests < EVIDENCE_MIN_COUNT)
        this.#unproven.add(`pool ${pool} had too few real requests to compare the releases (${now.requests})`);
      else
        remark(
          `pool ${pool}: ${now.errors} of ${now.requests} requests failed; the previous release had ${old.errors} of ${old.requests}`,
        );
      if (compared !== '') remark(`pool ${pool}: compared ${compared}`);
    }
  }

  #findings(lastOld: LastOld): PoolFinding[] {
    // With `--only`, old servers may keep their sessions in the last step, but no later one could stop the release.
    const newShare = lastOld === 'out' ? 1 : undefined;
    const inspection = { isBeforeLast: lastOld !== null, newShare, nowMs: performance.now() };
    return [...this.#pools].flatMap(([pool, traffic]) => {
      const found = inspect(traffic, inspection);
      // An ejection for errors that the old servers have too says nothing about the release.
      const isExcused = (backend: Backend): boolean =>
        backend.verdict === 'ejected' &&
        this.requestsTo(backend) > 0 &&
        !found.some(({ backends }) => backends.includes(backend.id));
      const failed = this.#inventory
        .of(pool)
        .filter((each) => traffic.renewed.has(each.id) && each.state === 'enabled' && hasFailed(each))
        .filter((each) => !isExcused(each))
        .map((each) => ({
          accept: each.verdict === 'ejected' ? ('errors' as const) : ('check' as const),
          strength: 'certain' as const,
          backends: [each.id],
          isOutage: true,
          text: `${targetOf(each)} has failed since its deployment: ${each.reason}`,
        }));
      const withNames = (text: string): string => text.replace(/[\w-]+/g, (backend) => backendName({ pool, backend }));
      const named = found.map((finding) => ({ ...finding, text: `pool ${pool}: ${withNames(finding.text)}` }));
      return [...failed, ...named].map((finding) => ({ ...finding, pool }));
    });
  }
}
