/**
 * A proxy thread without sockets, for simulations in virtual time. It has the real table, sessions, selector, queue and
 * adaptive policy, and only passes events between them as `request/attempt.ts` does.
 */
import type { BackendDelta, BackendEvent, ConditionTable, PoolSpec, Quotas } from '@flotilla/shared';
import type { RequestFacts } from '../adaptive/observed-request.ts';
import { Affinity } from '../affinity/affinity.ts';
import type { DataplaneContext } from '../base/context.ts';
import { Timers } from '../base/timers.ts';
import type { Exchange } from '../request/exchange.ts';
import { mayHedge } from '../request/retries/retry.ts';
import type { BackendPool } from '../routing/backend-pool.ts';
import { buildTable } from '../routing/build-table.ts';
import { RuntimeRegistry } from '../routing/runtime-registry.ts';
import type { Backend, Pool } from '../routing/table.ts';
import { outcomeOfStatus } from '../upstream/ending.ts';
import { recordOutcome } from '../upstream/outcome.ts';
import { poolQueueOf } from '../upstream/pool-factory.ts';
import type { QueuedRequest } from '../upstream/queue-lane.ts';
import { Selector } from '../upstream/selector.ts';
import { routingSnapshot } from './snapshots.ts';

const REFUSAL_MS = 100;
const AFFINITY_KEY = 'a key of the simulation';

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
  readonly method: string;
  readonly path: string;
  /** The session cookie, which a response may replace. */
  cookie: string;
  /** For how long the connection stays open after the response head, as that of a WebSocket does. */
  readonly openMs: number;
  /** Delivers the request to the backend in a slot. */
  send(slot: number, respond: (status: number) => void): void;
  done(status: number): void;
}

interface Surroundings {
  readonly context: DataplaneContext;
  readonly affinity: Affinity;
  readonly onRelease: () => void;
}

export class ModelThread {
  readonly #surroundings: Surroundings;
  readonly #pool: Pool;

  constructor({ pool, inFlight, table, quotas, onRelease, nowMs, random, report }: ModelThreadOptions) {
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
    this.#surroundings = { context: context as unknown as DataplaneContext, affinity: new Affinity(inputs), onRelease };
    this.#pool = routing.pools.get(pool.name) as Pool;
  }

  /** Must be called every 20 ms. */
  tick(): void {
    this.#surroundings.context.timers.advance();
  }

  serve(): void {
    this.#pool.waiting.queue?.serve();
  }

  update(delta: BackendDelta): void {
    (this.#pool as BackendPool).update(delta);
  }

  /** Returns a function with which the client leaves. */
  request(client: ModelClient): () => void {
    const request = new ModelRequest(this.#surroundings, client);
    if (request.start(this.#pool) === null) {
      // A client that repeats its request at once would otherwise keep the virtual time from advancing.
      this.#surroundings.context.timers.after(REFUSAL_MS, () => client.done(503));
      return () => {};
    }
    request.countRequest();
    request.attempt();
    return () => request.leave();
  }
}

class ModelRequest extends Selector implements RequestFacts, QueuedRequest {
  readonly exchange = {};
  readonly arrivedMs: number;
  readonly completedMs: number;
  clientEndedMs = Infinity;
  readonly #client: ModelClient;
  /** The backends that have the request and may still respond. */
  readonly #open = new Set<Backend>();
  readonly #surroundings: Surroundings;
  readonly #handle = {
    divert: () => this.#mayHedge && this.divert('reset') && this.attempt(),
    drop: () => this.#finish(0),
  };
  #isDone = false;
  #setCookie = '';

  constructor(surroundings: Surroundings, client: ModelClient) {
    const { context } = surroundings;
    super(context);
    this.#surroundings = surroundings;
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

  get isStream(): boolean {
    return this.#client.openMs > 0;
  }

  get method(): string {
    return this.#client.method;
  }

  override header(lowerName: string): string | undefined {
    return lowerName === 'cookie' ? this.#client.cookie : undefined;
  }

  get #mayHedge(): boolean {
    const { method, pool } = this;
    const head = { method, hasBody: method === 'POST' };
    return mayHedge({ head, pool, upgradeRequested: this.#client.openMs > 0, own: null } as Exchange);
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

  /** The proxy cannot tell whether the client of a POST has left, so that request continues unless it is queued. */
  leave(): void {
    this.clientEndedMs = this.context.timers.nowMs;
    if (this.method === 'POST' || this.#isDone) return;
    if (this.#open.size > 0 && this.steering === null) recordOutcome(this.context, this.backend, 'client-abort');
    this.#finish(0);
  }

  findBackend(): boolean {
    return this.chooseFromQueue() === null || !this.waitsForPool;
  }

  leaveQueue(): void {
    if (this.backend === null) this.fail();
    else this.attempt();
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
    const { affinity } = pool.spec;
    if (affinity === null) return pool.pick(this);
    const session = { pick: this, isSecure: false, affinityKey: AFFINITY_KEY };
    const { backend, setCookie } = this.#surroundings.affinity.choose(pool, affinity, session);
    this.#setCookie = setCookie;
    return backend;
  }

  protected successorOf(): null {
    return null;
  }

  #responded(backend: Backend, status: number): void {
    if (!this.#open.has(backend)) return;
    if (backend !== this.backend) {
      this.returnTo(backend);
      this.steering?.sent(backend, this.#handle, true);
    }
    recordOutcome(this.context, backend, outcomeOfStatus(status));
    this.steering?.responded(status);
    this.#client.cookie = this.#setCookie.split(';')[0] || this.#client.cookie;
    if (status === 101 && this.#open.delete(backend))
      this.context.timers.after(this.#client.openMs, () => this.#release(backend));
    this.#finish(status);
  }

  #finish(status: number): void {
    this.#isDone = true;
    poolQueueOf(this.pool as Pool, this.context).cancelWaiting(this);
    this.steering?.end(status === 0);
    for (const backend of Array.from(this.#open)) this.#release(backend);
    this.#client.done(status);
  }

  #release(backend: Backend): void {
    this.#open.delete(backend);
    backend.runtime.end();
    backend.runtime.waiting.queue?.serve();
    this.#surroundings.onRelease();
  }
}
