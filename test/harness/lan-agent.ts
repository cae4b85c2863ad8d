/**
 * Runs inside a network namespace of a `Lan`. Sends API requests for the test and measures availability as a client.
 */
import { Resolver } from 'node:dns/promises';
import { flushCompileCache } from 'node:module';
import { connect } from 'node:net';
import { apiOf, type ApiRequestOptions } from './api.ts';

const QUERY_INTERVAL_MS = 5;
const TIMEOUT_MS = 5_000;
const FAILURES_MAX_COUNT = 10;

export type AgentTask =
  | { readonly type: 'call'; readonly method: string; readonly url: string; readonly options: ApiRequestOptions }
  | { readonly type: 'start'; readonly url: string; readonly intervalMs: number }
  | { readonly type: 'stop' }
  | { readonly type: 'resolve'; readonly server: string; readonly name: string }
  | { readonly type: 'start-queries'; readonly server: string; readonly name: string }
  | { readonly type: 'stop-queries' };

export type AgentRequest = AgentTask & { readonly id: number };

export interface AgentResponse {
  readonly id: number;
  readonly value: unknown;
}

/** Without a response, the status is 0 and the text is the reason. */
export interface CallResult {
  readonly status: number;
  readonly body: unknown;
  readonly text: string;
  readonly headers: [string, string][];
}

export interface TrafficReport {
  readonly answered: number;
  /** The number of connections that ended without a complete response, by reason. */
  readonly failed: Readonly<Record<string, number>>;
  /** Start time, end time and reason of the first failures, to compare with logs. */
  readonly failures: readonly string[];
  /** The longest gap between two successful responses. */
  readonly longestGapMs: number;
  /** The highest latency of a successful request. */
  readonly slowestMs: number;
}

export interface QueryReport {
  answered: number;
  /** Queries that got an ICMP "port unreachable". Resolvers repeat a lost query, but give up on a refused one. */
  refused: number;
}

/** Sends one query for the A records of a name. A new resolver has no cache, and ignores responses from other addresses. */
function resolve(server: string, name: string): Promise<string[]> {
  const resolver = new Resolver({ tries: 1, timeout: 2_000 });
  resolver.setServers([server]);
  return resolver.resolve4(name);
}

/** Sends a DNS query every few milliseconds, until the returned function is called. */
function startQueries(server: string, name: string): () => QueryReport {
  const report = { answered: 0, refused: 0 };
  const timer = setInterval(() => {
    resolve(server, name).then(
      () => (report.answered += 1),
      ({ code }: NodeJS.ErrnoException) => (report.refused += code === 'ECONNREFUSED' ? 1 : 0),
    );
  }, QUERY_INTERVAL_MS);
  return () => {
    clearInterval(timer);
    return report;
  };
}

class Traffic {
  answered = 0;
  failed: Record<string, number> = {};
  readonly failures: string[] = [];
  longestGapMs = 0;
  slowestMs = 0;
  #lastMs = performance.now();
  readonly #timer: NodeJS.Timeout;

  constructor(url: URL, intervalMs: number) {
    this.#timer = setInterval(() => this.#open(url), intervalMs);
  }

  end(): TrafficReport {
    clearInterval(this.#timer);
    this.#recordGap();
    const { answered, failed, failures, longestGapMs, slowestMs } = this;
    return { answered, failed, failures, longestGapMs: Math.round(longestGapMs), slowestMs: Math.round(slowestMs) };
  }

  #recordGap(): void {
    const nowMs = performance.now();
    this.longestGapMs = Math.max(this.longestGapMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }

  #open({ hostname, port, pathname, host }: URL): void {
    const startMs = performance.now();
    const startedAt = new Date();
    const socket = connect({ host: hostname.replace(/^\[(.*)\]$/, '$1'), port: Number(port || 80) });
    let text = '';
    let isFinished = false;
    const finish = (reason: string): void => {
      if (isFinished) return;
      isFinished = true;
      clearTimeout(timeout);
      socket.destroy();
      if (reason !== '') {
        this.failed[reason] = (this.failed[reason] ?? 0) + 1;
        if (this.failures.length < FAILURES_MAX_COUNT)
          this.failures.push(`${startedAt.toISOString()} to ${new Date().toISOString()}: ${reason}`);
        return;
      }
      this.answered++;
      this.slowestMs = Math.max(this.slowestMs, performance.now() - startMs);
      this.#recordGap();
    };
    const timeout = setTimeout(() => finish('timeout'), TIMEOUT_MS);
    socket.on('connect', () => socket.write(`GET ${pathname} HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`));
    socket.setEncoding('latin1').on('data', (chunk: string) => (text += chunk));
    socket.on('end', () => finish(/^HTTP\/1\.1 [23]/.test(text) ? '' : text.slice(0, 12) || 'closed'));
    socket.on('error', (error: NodeJS.ErrnoException) => finish(error.code ?? error.message));
  }
}

let traffic: Traffic | null = null;
let stopQueries: (() => QueryReport) | undefined;

async function handle(request: AgentRequest): Promise<unknown> {
  if (request.type === 'start') {
    traffic = new Traffic(new URL(request.url), request.intervalMs);
    return null;
  }
  if (request.type === 'stop') {
    const report = traffic?.end();
    traffic = null;
    return report;
  }
  if (request.type === 'resolve')
    return resolve(request.server, request.name).then(String, ({ code }: NodeJS.ErrnoException) => code);
  if (request.type === 'start-queries') {
    stopQueries = startQueries(request.server, request.name);
    return null;
  }
  if (request.type === 'stop-queries') return stopQueries?.();
  return apiOf('')(request.method, request.url, request.options).then(
    (response): CallResult => ({ ...response, headers: [...response.headers] }),
    (error: Error): CallResult => ({ status: 0, body: error.message, text: error.message, headers: [] }),
  );
}

// Node.js saves its compile cache at exit, but tests kill this process, so it is saved now.
flushCompileCache();
process.on('disconnect', () => process.exit());
process.on('message', (request: AgentRequest) => {
  void handle(request).then((value) => process.send?.({ id: request.id, value } satisfies AgentResponse));
});
