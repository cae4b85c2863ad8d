/**
 * An in-process proxy with an adaptive pool. Its clock moves only when the test says so, so that a busy machine makes no
 * response late. The test also plays the part of the control thread.
 */
import type { ClientHttp2Session } from 'node:http2';
import { allocateConditions, CONDITION, ConditionTable, type RoutingSnapshot, sharedClockMs } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { onTestFinished } from 'vitest';
import type { TrackRecord } from '../balancing/track-record.ts';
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
import { adaptiveSpec, poolSpec } from './snapshots.ts';

const TICK_MS = 20;
const PASS_MAX_MS = 30_000;
const SLOTS_COUNT = 16;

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
      pool: { ...adaptiveSpec(), retry: RETRY_RESETS, ...options.pool, ...changes.pool },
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
      event === 'strained' ? [] : `${backend} ${event}`,
    );
  }

  record(id: string): TrackRecord {
    return this.proxy.backend('app', id).runtime.record;
  }

  // ---- time ----

  /** No I/O happens meanwhile. */
  pass(byMs: number): void {
    for (let passedMs = 0; passedMs < byMs; passedMs += TICK_MS) {
      this.#nowMs += TICK_MS;
      this.proxy.timers.advance();
    }
  }

  passUntil(what: string, condition: () => boolean): void {
    for (let passedMs = 0; !condition(); passedMs += TICK_MS) {
      if (passedMs > PASS_MAX_MS) throw new Error(`waited in vain for ${what}`);
      this.pass(TICK_MS);
    }
  }

  // ---- shared memory ----

  /** Limits the requests of all clients at each backend. */
  limit(limit: number, leaseMs = 3_600_000): void {
    for (const { runtime } of this.proxy.pool('app').backends) {
      runtime.record.set(CONDITION.limit, limit);
      runtime.record.set(CONDITION.isLimitForAll, 1);
      runtime.record.set(CONDITION.watchedUntilMs, sharedClockMs(this.#nowMs) + leaseMs);
    }
  }

  /** Avoids a backend as another thread would that has seen a series of late responses. */
  avoidAsSlow(id: string): void {
    for (let count = 0; count < 8; count++) this.record(id).late(this.#nowMs);
    this.record(id).avoid('slow', this.#nowMs);
  }

  /** A control thread does this when it starts. */
  replaceConditions(): void {
    this.proxy.conditions.table = new ConditionTable(allocateConditions(SLOTS_COUNT));
  }
}
