/**
 * Generates HTTP traffic and verifies every response, on keep-alive and new connections, with and without bodies. A
 * failed request counts against the product unless its node was down at the time. By default, every POST carries
 * an Idempotency-Key, because otherwise a proxy must not retry it when the backend dies.
 *
 * Dense traffic takes a third of a core, so a test may thin it out. That applies only while the nodes are calm: around
 * each start, stop and handover, every node gets a request every 60 ms, however long the earlier ones take, and one as
 * soon as it returns to service. That reveals an outage of 100 ms, unless the test's own process stalls.
 */
import { createHash, randomBytes, randomUUID } from 'node:crypto';
import { Agent, request as requestHttp } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { Agent as SecureAgent, request as requestHttps } from 'node:https';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import { IS_RELEASE_RUN } from '@flotilla/shared/testing';
import { SeededRandom } from './random.ts';
import { isInTransition, noteTransition } from './transitions.ts';

const BODY_MAX_BYTES = 65_536;
/** The pause between two requests of a worker in dense traffic. Each node has four workers. */
const DENSE_PAUSE_MS = IS_RELEASE_RUN ? 25 : 60;
/** A longer pause for tests that send traffic for a long time. */
export const THIN_PAUSE_MS = IS_RELEASE_RUN ? DENSE_PAUSE_MS : 200;
/** For scenarios that mostly wait. Four clients send a calm node five requests a second in total. */
export const SPARSE_PAUSE_MS = IS_RELEASE_RUN ? DENSE_PAUSE_MS : 800;
/** Each connection would otherwise create its own context. */
const TLS_OPTIONS = { rejectUnauthorized: false, secureContext: createSecureContext() };
const REQUEST_TIMEOUT_MS = 10_000;
const ERRORS_MAX_COUNT = 20;

export interface TrafficTarget {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  /** The certificate is not verified. */
  readonly isTls?: boolean;
}

export interface TrafficReport {
  /** Requests that received exactly the expected response. */
  readonly ok: number;
  /** Requests that received an error or no response from a node that was up the whole time. */
  readonly failed: number;
  /** Requests whose response did not match the request. */
  readonly wrong: number;
  /** Requests that failed because their node was killed. */
  readonly excused: number;
  readonly errors: readonly string[];
  readonly okByTarget: Readonly<Record<string, number>>;
  readonly okByBackend: Readonly<Record<string, number>>;
}

type Outcome = 'ok' | 'failed' | 'wrong' | 'excused';

interface TrafficResponse {
  readonly status: number;
  readonly text: string;
  readonly reason: string;
}

export interface TrafficOptions {
  readonly targets: readonly TrafficTarget[];
  /** Workers per target for each combination of GET or POST and keep-alive or new connections. */
  readonly workersPerKind?: number;
  /** The pause between two requests of a worker while the nodes are calm. */
  readonly pauseMs?: number;
  /** Sends POST requests as a browser does, so that no retry can hide a failure. */
  readonly omitsIdempotencyKey?: boolean;
}

/** Waits between two requests of a client: for `calmMs`, but no longer than in dense traffic during a transition. */
export async function pauseBetweenRequests(calmMs: number): Promise<void> {
  const endMs = performance.now() + calmMs;
  do await sleep(Math.max(0, Math.min(DENSE_PAUSE_MS, endMs - performance.now())));
  while (!isInTransition() && performance.now() < endMs - 1);
}

export class Traffic {
  readonly #random = new SeededRandom();
  readonly #options: TrafficOptions;
  readonly #counts: Record<Outcome, number> = { ok: 0, failed: 0, wrong: 0, excused: 0 };
  readonly #errors: string[] = [];
  readonly #okByTarget: Record<string, number> = {};
  readonly #okByBackend: Record<string, number> = {};
  /** The nodes that are down. `#downCount` also reveals a node that went down and came back during a request. */
  readonly #down = new Set<string>();
  readonly #downCount = new Map<string, number>();
  /** When each node stops receiving new requests, in the time of `performance.now()`. */
  readonly #withdrawnAtMs = new Map<string, number>();
  /** The requests in flight that were sent to a node that was up. */
  readonly #pending = new Set<Promise<void>>();
  /** All requests in flight. */
  readonly #inFlight = new Set<Promise<void>>();
  #running = true;
  #workers: Promise<void>[] = [];

  constructor(options: TrafficOptions) {
    this.#options = options;
  }

  start(): this {
    for (const target of this.#options.targets) {
      for (let worker = 0; worker < (this.#options.workersPerKind ?? 1); worker += 1) {
        for (const method of ['GET', 'POST'] as const) {
          for (const keepAlive of [true, false]) this.#workers.push(this.#work(target, method, keepAlive));
        }
      }
    }
    return this;
  }

  /** Call this just before killing a node. Requests to it that fail from then on are excused. */
  markDown(id: string): void {
    noteTransition();
    this.#down.add(id);
    this.#downCount.set(id, (this.#downCount.get(id) ?? 0) + 1);
  }

  /** Call this when the node is ready again. Requests to it must succeed from then on. */
  markUp(id: string): void {
    noteTransition();
    this.#down.delete(id);
  }

  /**
   * Stops sending new requests to a node, as an upstream load balancer would. Requests in flight must still succeed.
   */
  withdraw(id: string): void {
    if (this.#isInService(id)) noteTransition();
    this.#withdrawnAtMs.set(id, 0);
  }

  /** Resumes sending requests to a withdrawn node, until `performance.now()` reaches `untilMs`. */
  restore(id: string, untilMs = Infinity): void {
    const wasInService = this.#isInService(id);
    this.#withdrawnAtMs.set(id, untilMs);
    if (wasInService) return;
    noteTransition();
    if (!this.#running || this.#workers.length === 0 || !this.#isInService(id)) return;
    for (const target of this.#options.targets) if (target.id === id) void this.#request(target, 'GET', undefined);
  }

  get okCount(): number {
    return this.#counts.ok;
  }

  /** Waits until the requests that have been sent so far are counted. Traffic continues. */
  async settle(): Promise<void> {
    await Promise.all(this.#pending);
  }

  /** Waits for requests in flight and returns the report. */
  async stop(): Promise<TrafficReport> {
    this.#running = false;
    await Promise.all([...this.#workers, ...this.#inFlight]);
    return this.report();
  }

  report(): TrafficReport {
    return {
      ...this.#counts,
      errors: this.#errors,
      okByTarget: { ...this.#okByTarget },
      okByBackend: { ...this.#okByBackend },
    };
  }

  async #work(target: TrafficTarget, method: 'GET' | 'POST', keepAlive: boolean): Promise<void> {
    const AgentClass = target.isTls === true ? SecureAgent : Agent;
    const agent = keepAlive ? new AgentClass({ keepAlive: true, maxSockets: 1 }) : undefined;
    const { pauseMs = DENSE_PAUSE_MS } = this.#options;
    const stepMs = Math.min(pauseMs, DENSE_PAUSE_MS);
    // The first pauses differ by kind, which spreads the requests over time.
    let phase = (keepAlive ? 0.25 : 0.5) + (method === 'GET' ? 0 : 0.5);
    let dueAtMs = 0;
    // While nodes start or stop, the worker for GETs on new connections sends without waiting for its responses.
    // Otherwise a few slow responses would hold up all workers, and a short outage could pass unseen.
    const keepsPace = method === 'GET' && !keepAlive;
    while (this.#running) {
      const isDue = isInTransition() || performance.now() >= dueAtMs;
      // Keep sending while the node is down, so that a starting node gets requests as soon as it listens.
      if (isDue && this.#isInService(target.id)) {
        const request = this.#request(target, method, agent);
        if (!keepsPace || !isInTransition()) await request;
        // Half a step keeps a timer that fires slightly early from adding a whole step to the pause.
        dueAtMs = performance.now() + phase * (pauseMs - stepMs / 2);
      }
      await sleep(phase * stepMs);
      // A draining node closes idle connections. After a stall, the client must see that close before it sends again.
      if (keepAlive) await setImmediate();
      phase = 1;
    }
    agent?.destroy();
  }

  async #request(target: TrafficTarget, method: 'GET' | 'POST', agent: Agent | undefined): Promise<void> {
    const request = this.#sendOne(target, method, agent);
    this.#inFlight.add(request);
    if (!this.#down.has(target.id)) this.#pending.add(request);
    await request;
    this.#inFlight.delete(request);
    this.#pending.delete(request);
  }

  #isInService(id: string): boolean {
    return performance.now() < (this.#withdrawnAtMs.get(id) ?? Infinity);
  }

  async #sendOne(target: TrafficTarget, method: 'GET' | 'POST', agent: Agent | undefined): Promise<void> {
    const downBefore = this.#downCount.get(target.id) ?? 0;
    const isEarly = this.#down.has(target.id);
    const path = `/t/${randomUUID()}`;
    const body = method === 'POST' ? randomBytes(1 + Math.floor(this.#random.next() ** 4 * BODY_MAX_BYTES)) : null;
    let problem: string;
    let outcome: Outcome;
    try {
      const hasKey = this.#options.omitsIdempotencyKey !== true;
      const response = await send(target, { method, path, body, agent, hasKey });
      problem = this.#verify(response, { method, path, body }, target);
      outcome = problem === '' ? 'ok' : response.status === 200 ? 'wrong' : 'failed';
    } catch (error) {
      problem = (error as Error).message;
      outcome = 'failed';
    }
    // A node that is marked down may fail requests, but must never return a wrong response.
    if (isEarly && outcome !== 'wrong') return;
    const wentDown = this.#down.has(target.id) || downBefore !== (this.#downCount.get(target.id) ?? 0);
    if (outcome === 'failed' && wentDown) outcome = 'excused';
    this.#counts[outcome] += 1;
    if (outcome === 'failed' || outcome === 'wrong')
      this.#recordError(outcome, `${target.id} ${method} ${agent ? 'keep-alive' : 'new connection'}: ${problem}`);
  }

  #recordError(outcome: Outcome, problem: string): void {
    if (this.#errors.length < ERRORS_MAX_COUNT) this.#errors.push(`${new Date().toISOString()} ${outcome} ${problem}`);
  }

  /** Returns a description of what is wrong with the response, or '' if it is correct. */
  #verify(
    response: TrafficResponse,
    sent: { method: string; path: string; body: Buffer | null },
    target: TrafficTarget,
  ): string {
    if (response.status !== 200) return `status ${response.status} ${response.reason} ${response.text.slice(0, 200)}`;
    let echo: { backend?: string; method?: string; path?: string; body?: { bytes: number; sha256: string } };
    try {
      echo = JSON.parse(response.text) as typeof echo;
    } catch {
      return `not JSON: ${response.text.slice(0, 200)}`;
    }
    if (echo.method !== sent.method || echo.path !== sent.path) return `response to ${echo.method} ${echo.path}`;
    if (sent.body !== null) {
      const sha256 = createHash('sha256').update(sent.body).digest('hex');
      if (echo.body?.bytes !== sent.body.length || echo.body.sha256 !== sha256) {
        return `body of ${sent.body.length} bytes arrived as ${echo.body?.bytes}`;
      }
    }
    this.#okByTarget[target.id] = (this.#okByTarget[target.id] ?? 0) + 1;
    this.#okByBackend[echo.backend ?? ''] = (this.#okByBackend[echo.backend ?? ''] ?? 0) + 1;
    return '';
  }
}

function send(
  target: TrafficTarget,
  options: { method: string; path: string; body: Buffer | null; agent: Agent | undefined; hasKey: boolean },
): Promise<TrafficResponse> {
  const { method, path, body, agent, hasKey } = options;
  return new Promise((resolve, reject) => {
    // Half of the bodies use Content-Length, and half use chunked encoding.
    const isChunked = body !== null && body.length % 2 === 0;
    const outgoing = (target.isTls === true ? requestHttps : requestHttp)({
      ...TLS_OPTIONS,
      host: target.host,
      port: target.port,
      method,
      path,
      agent: agent ?? false,
      headers:
        body === null
          ? {}
          : {
              ...(hasKey ? { 'idempotency-key': randomUUID() } : {}),
              ...(isChunked ? { 'transfer-encoding': 'chunked' } : { 'content-length': body.length }),
            },
    });
    const timeout = setTimeout(() => outgoing.destroy(new Error('request timed out')), REQUEST_TIMEOUT_MS);
    const fail = (error: Error): void => {
      clearTimeout(timeout);
      reject(error);
    };
    outgoing.on('error', fail);
    outgoing.on('response', (incoming: IncomingMessage) => {
      const chunks: Buffer[] = [];
      incoming.on('data', (chunk: Buffer) => chunks.push(chunk));
      incoming.on('error', fail);
      incoming.on('end', () => {
        clearTimeout(timeout);
        const text = Buffer.concat(chunks).toString('utf8');
        const reason = String(incoming.headers['x-flotilla-error'] ?? '');
        resolve({ status: incoming.statusCode ?? 0, text, reason });
      });
    });
    if (body === null) return void outgoing.end();
    outgoing.write(body.subarray(0, body.length >> 1));
    return void outgoing.end(body.subarray(body.length >> 1));
  });
}
