/**
 * A proxy thread without sockets, for simulations in virtual time. It has the real table, selector, queue and adaptive
 * policy, and plays the part of `request/attempt.ts`.
 */
import type { BackendEvent, ConditionTable, PoolSpec, Quotas } from '@flotilla/shared';
import type { DataplaneContext } from '../base/context.ts';
import { Timers } from '../base/timers.ts';
import { buildTable } from '../routing/build-table.ts';
import { RuntimeRegistry } from '../routing/runtime-registry.ts';
import type { Backend, Pool } from '../routing/table.ts';
import type { RequestFacts } from '../upstream/watched-request.ts';
import { outcomeOfStatus } from '../upstream/ending.ts';
import { recordOutcome } from '../upstream/outcome.ts';
import { poolQueueOf } from '../upstream/pool-factory.ts';
import type { QueuedRequest } from '../upstream/queue-lane.ts';
import { Selector } from '../upstream/selector.ts';
import { routingSnapshot } from './snapshots.ts';

export interface ModelThreadOptions {
  readonly pool: PoolSpec;
  /** These three are shared by the threads of a node. */
  readonly inFlight: Int32Array;
  readonly table: ConditionTable;
  readonly quotas: Quotas;
  /** Must call `serve` on all threads of the node, as the notifications of shared memory would. */
  readonly onRelease: () => void;
  readonly nowMs: () => number;
  readonly random: () => number;
  readonly report: (event: BackendEvent) => void;
}

export interface ModelClient {
  readonly clientIp: string;
  readonly host: string;
  readonly path: string;
  readonly isSafe: boolean;
  /** Delivers the request to the backend in a slot. */
  send(slot: number, respond: (status: number) => void): void;
  done(status: number): void;
}

export class ModelThread {
  readonly #context: DataplaneContext;
  readonly pool: Pool;
  readonly #onRelease: () => void;

  constructor({ pool, inFlight, table, quotas, onRelease, nowMs, random, report }: ModelThreadOptions) {
    this.#onRelease = onRelease;
    const timers = new Timers(nowMs);
    const conditions = { table };
    const registry = new RuntimeRegistry({
      inFlight,
      own: new Int32Array(inFlight.length),
      conditions,
      quotas: () => quotas,
    });
    const inputs = { nowMs: () => timers.nowMs, logNowMs: nowMs, random };
    const routing = buildTable(routingSnapshot({ pools: [pool] }), registry, inputs);
    const context = { table: () => routing, timers, nowMs, conditions, reportBackend: report, stats: { retry() {} } };
    this.#context = context as unknown as DataplaneContext;
    this.pool = routing.pools.get(pool.name) as Pool;
  }

  /** Must be called every 20 ms. */
  tick(): void {
    this.#context.timers.advance();
  }

  serve(): void {
    this.pool.waiting.queue?.serve();
  }

  /** Returns a function with which the client leaves. */
  request(client: ModelClient): () => void {
    const request = new ModelRequest(this.#context, client, this.#onRelease);
    request.start(this.pool);
    request.countRequest();
    request.attempt();
    return () => request.leave();
  }
}

class ModelRequest extends Selector implements RequestFacts, QueuedRequest {
  readonly exchange = {};
  readonly arrivedMs: number;
  readonly completedMs: number;
  readonly isResponseDue = true;
  clientEndedMs = Infinity;
  readonly #client: ModelClient;
  /** The backends that have the request and may still respond. */
  readonly #open = new Set<Backend>();
  readonly #onRelease: () => void;
  readonly #handle = {
    divert: () => this.isSafe && this.divert('reset') && this.attempt(),
    drop: () => this.#finish(0),
  };
  #isDone = false;

  constructor(context: DataplaneContext, client: ModelClient, onRelease: () => void) {
    super(context);
    this.#onRelease = onRelease;
    this.#client = client;
    this.arrivedMs = this.completedMs = context.timers.nowMs;
  }

  get clientIp(): string {
    return this.#client.clientIp;
  }

  get host(): string {
    return this.#client.host;
  }

  override get path(): string {
    return this.#client.path;
  }

  get isSafe(): boolean {
    return this.#client.isSafe;
  }

  get queueDelayMs(): number | null {
    return this.steering?.queueDelayMs ?? null;
  }

  attempt(): void {
    const [pool, backend] = [this.pool as Pool, this.backend as Backend];
    if (this.waitsForPool)
      return poolQueueOf(pool, this.context).add(this, this.enterQueue(pool, this.#handle), pool.backends.length);
    backend.runtime.begin();
    this.#open.add(backend);
    this.steering?.sent(backend, this.#handle);
    this.#client.send(backend.slot, (status) => this.#responded(backend, status));
  }

  /** The proxy cannot tell whether the client of an unsafe request has left, so that request continues unless it is queued. */
  leave(): void {
    this.clientEndedMs = this.context.timers.nowMs;
    if (!this.isSafe || this.#isDone) return;
    if (this.#open.size > 0 && this.steering === null) recordOutcome(this.context, this.backend, 'client-abort');
    this.#finish(0);
  }

  findBackend(): boolean {
    return this.chooseFromQueue() === null || !this.waitsForPool;
  }

  leaveQueue(): void {
    this.attempt();
  }

  fail(): void {
    this.#finish(503);
  }

  protected override get facts(): RequestFacts {
    return this;
  }

  protected override retriesOn(): boolean {
    return true;
  }

  protected pick(pool: Pool): Backend | null {
    return pool.pick(this);
  }

  protected successorOf(): null {
    return null;
  }

  #responded(backend: Backend, status: number): void {
    if (!this.#open.has(backend)) return;
    if (status >= 500 && this.#open.size > 1) return this.#release(backend);
    if (backend !== this.backend) {
      this.returnTo(backend);
      this.steering?.sent(backend, this.#handle, true);
    }
    recordOutcome(this.context, backend, outcomeOfStatus(status));
    const isRepeated = this.steering?.responded(status >= 500) === true && this.isSafe && this.divert('reset');
    if (!isRepeated) return this.#finish(status);
    this.attempt();
    this.#release(backend);
  }

  #finish(status: number): void {
    this.#isDone = true;
    poolQueueOf(this.pool as Pool, this.context).cancelWaiting(this);
    this.steering?.end(status === 0, null);
    for (const backend of Array.from(this.#open)) this.#release(backend);
    this.#client.done(status);
  }

  #release(backend: Backend): void {
    this.#open.delete(backend);
    backend.runtime.end();
    backend.runtime.waiting.queue?.serve();
    this.#onRelease();
  }
}
