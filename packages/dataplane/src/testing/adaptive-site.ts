/**
 * An in-process proxy with an adaptive pool. Its clock moves only when the test says so, so that a busy machine makes no
 * response late.
 */
import type { ClientHttp2Session } from 'node:http2';
import { allocateConditions, CONDITION, ConditionTable, type RoutingSnapshot } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { onTestFinished } from 'vitest';
import { type AdaptivePool, adaptivePoolOf } from '../adaptive/adaptive-pool.ts';
import { isAvoided, KIND } from '../adaptive/avoidance.ts';
import { POOL, USAGE } from '../adaptive/traffic-table.ts';
import { NORMAL_PERIOD_MS } from '../adaptive/tuning.ts';
import type { BackendPool } from '../routing/backend-pool.ts';
import { PoolQueue } from '../upstream/pool-queue.ts';
import { fixtureSnapshot, type HttpFixtureOptions } from './http-fixture.ts';
import { http2Client } from './http2-peers.ts';
import { InProcessProxy } from './in-process-proxy.ts';
import {
  type Arrival,
  type Call,
  callHttp1,
  callHttp2,
  type PendingCall,
  type Result,
  startScriptedBackend,
} from './scripted-peers.ts';
import { poolSpec } from './snapshots.ts';

const TICK_MS = 20;
const PASS_MAX_MS = 30_000;
const SLOTS_COUNT = 16;
const PAGE_MS = 100;

export interface SiteOptions extends HttpFixtureOptions {
  /** The number of backends, which are named b1, b2 and so on. */
  readonly count?: number;
  /** This many of the last backends are backups. */
  readonly backupsCount?: number;
  readonly clientProtocol?: 'http1' | 'h2c';
}

export const RETRY_RESETS = {
  ...poolSpec('app').retry,
  on: ['connect-failure', 'reset'] as const,
  budgetMinCount: 1_000,
};

export const HEDGE = { ...RETRY_RESETS, hedge: true };

export const until = <T>(what: string, condition: () => T) => waitFor(what, condition, { everyMs: 1 });

export class AdaptiveSite {
  readonly arrivals: Arrival[] = [];
  /** Decides what a backend does with a request. One that is left alone stays open. */
  serve: (arrival: Arrival) => void = (arrival) => arrival.respond();
  readonly proxy: InProcessProxy;
  readonly #ports: readonly number[];
  readonly #options: SiteOptions;
  #nowMs = Math.ceil(performance.now());
  #session: ClientHttp2Session | null = null;

  constructor(ports: readonly number[], options: SiteOptions) {
    this.#ports = ports;
    this.#options = options;
    this.proxy = new InProcessProxy(this.snapshot(), () => this.#nowMs);
    this.replaceConditions();
  }

  static async start(options: SiteOptions = {}): Promise<AdaptiveSite> {
    const ports = await Promise.all(
      Array.from({ length: options.count ?? 2 }, (_, at) =>
        startScriptedBackend(`b${at + 1}`, options.upstream?.protocol === 'h2c', (arrival) => {
          site.arrivals.push(arrival);
          site.serve(arrival);
        }),
      ),
    );
    const site: AdaptiveSite = new AdaptiveSite(ports, options);
    site.#beginAtFirstBackend();
    await site.proxy.listen();
    onTestFinished(() => {
      site.#session?.destroy();
      return site.proxy.close();
    });
    if (options.clientProtocol === 'h2c') site.#session = await http2Client(site.proxy.port);
    return site;
  }

  /** Round robin begins at a random backend. */
  #beginAtFirstBackend(): void {
    const pool = this.proxy.pool('app');
    if (pool.spec.algorithm !== 'round-robin') return;
    const last = pool.backends.findLast(({ spec }) => spec.priority === 0);
    while (pool.pick({ clientIp: '', path: '', query: '', header: () => undefined, tried: [] }) !== last);
  }

  snapshot(changes: HttpFixtureOptions = {}): RoutingSnapshot {
    const options = this.#options;
    const snapshot = fixtureSnapshot(this.#ports, {
      listener: { trustedProxies: ['127.0.0.1/32'], accessLog: { sampleRatio: 1 }, ...options.listener },
      pool: { adaptive: true, learnLimit: true, retry: RETRY_RESETS, ...options.pool, ...changes.pool },
      upstream: { ...options.upstream, ...changes.upstream },
    });
    const primariesCount = this.#ports.length - (options.backupsCount ?? 0);
    const pools = snapshot.pools.map((pool) => ({
      ...pool,
      backends: pool.backends.map((backend, at) => ({ ...backend, priority: Number(at >= primariesCount) })),
    }));
    return { ...snapshot, pools };
  }

  // ---- clients ----

  call(call: Call = {}): PendingCall {
    return this.#session === null ? callHttp1(this.proxy.port, call) : callHttp2(this.#session, call);
  }

  /** Sends requests one after another. */
  async callMany(count: number, callOf: (index: number) => Call = () => ({})): Promise<Result[]> {
    const results = [];
    for (let index = 0; index < count; index++) results.push(await this.call(callOf(index)).result);
    return results;
  }

  /** Returns once the request has reached a backend. */
  async open(call: Call = {}): Promise<PendingCall & { readonly arrival: Arrival }> {
    const index = this.arrivals.length;
    const pending = this.call(call);
    return { ...pending, arrival: await this.arrival(index) };
  }

  /** Returns once the request has joined the pool's queue. */
  async enqueue(call: Call = {}): Promise<PendingCall> {
    const count = this.waitingCount + 1;
    const pending = this.call(call);
    await this.queued(count);
    return pending;
  }

  // ---- the state of the proxy ----

  arrival(index: number): Promise<Arrival> {
    return until(`arrival ${index}`, () => this.arrivals[index]);
  }

  async queued(count: number): Promise<void> {
    await until(`${count} in the queue`, () => this.waitingCount === count);
  }

  get waitingCount(): number {
    const { queue } = this.proxy.pool('app').waiting;
    return queue instanceof PoolQueue ? queue.waitingCount : 0;
  }

  get inFlightCount(): number {
    return this.proxy.pool('app').backends.reduce((sum, { runtime }) => sum + runtime.inFlight(), 0);
  }

  /** What the proxy has reported about avoidance, such as `b1 avoided`. */
  get events(): string[] {
    return this.proxy.backendEvents.flatMap(({ backend, event }) =>
      event === 'overloaded' ? [] : `${backend} ${event}`,
    );
  }

  isAvoided(id: string): boolean {
    return isAvoided(this.proxy.backend('app', id));
  }

  get hasBacklog(): boolean {
    return this.#adaptivePool.hasBacklog;
  }

  get #adaptivePool(): AdaptivePool {
    return adaptivePoolOf(this.proxy.pool('app'), this.proxy.context());
  }

  // ---- time ----

  /** No I/O happens meanwhile. */
  pass(byMs: number): void {
    for (let passedMs = 0; passedMs < byMs; passedMs += TICK_MS) {
      this.#nowMs += TICK_MS;
      this.proxy.timers.advance();
    }
  }

  /** Responds after as long as a worker needs for a page. */
  render(arrival: Arrival, status?: number): void {
    this.pass(PAGE_MS);
    arrival.respond(status);
  }

  passUntil(what: string, condition: () => boolean): void {
    for (let passedMs = 0; !condition(); passedMs += TICK_MS) {
      if (passedMs > PASS_MAX_MS) throw new Error(`waited in vain for ${what}`);
      this.pass(TICK_MS);
    }
  }

  // ---- shared memory ----

  /** Begins a backlog as another thread would. Each backend then has the lowest limit, which is two requests. */
  beginBacklog(forMs = 3_600_000): void {
    const { table, cell, nowMs } = this.#adaptivePool;
    table[cell + POOL.backlogUntilMs] = nowMs + forMs;
    // Beside a long time without any work, all usage is a surge.
    table[cell + POOL.unitFlow + USAGE.normalWorkMs] = NORMAL_PERIOD_MS;
    table[cell + USAGE.normalWorkMs] = 0;
    this.setLimit(2);
  }

  setLimit(limit: number): void {
    for (const { runtime } of this.proxy.pool('app').backends) runtime.record.set(CONDITION.limit, limit);
  }

  /** Avoids a backend as another thread would that has seen a series of late responses. */
  avoidAsSlow(id: string): void {
    const backend = this.proxy.backend('app', id);
    const { avoidance } = this.#adaptivePool;
    this.noteLate(id);
    avoidance.judge(backend, KIND.quick, 'slow');
    if (!isAvoided(backend)) throw new Error(`${id} is not avoided, because its peers are no better`);
  }

  /** Makes all recent quick requests of a backend count as late. */
  noteLate(id: string): void {
    const backend = this.proxy.backend('app', id);
    for (let count = 0; count < 8; count++) this.#adaptivePool.avoidance.noteBad(backend, KIND.quick, 'slow');
  }

  /** Tells the proxy that a backend came up some time ago, and after its peers. */
  noteStart(id: string, agoMs: number): void {
    const { weight, state, verdict } = this.proxy.backend('app', id).spec;
    const upSinceMs = this.proxy.context().table().logNowMs() - agoMs;
    (this.proxy.pool('app') as BackendPool).update({ pool: 'app', id, weight, state, verdict, upSinceMs });
  }

  /** A control thread does this when it starts. */
  replaceConditions(): void {
    this.proxy.conditions.table = new ConditionTable(allocateConditions(SLOTS_COUNT));
  }
}
