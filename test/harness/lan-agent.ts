/**
 * Runs inside a network namespace of a `Lan`. Sends API requests for the test and measures availability as a client.
 */
import { Resolver } from 'node:dns/promises';
import { connect } from 'node:net';
import { apiOf, type ApiRequestOptions } from './api.ts';
import { serveTasks } from './remote-tasks.ts';

const QUERY_INTERVAL_MS = 5;
const TIMEOUT_MS = 5_000;
const FAILURES_MAX_COUNT = 10;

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

let traffic: Traffic | undefined;
let stopQueries: (() => QueryReport) | undefined;

const tasks = {
  call: (method: string, url: string, options: ApiRequestOptions): Promise<CallResult> =>
    apiOf('')(method, url, options).then(
      (response) => ({ ...response, headers: [...response.headers] }),
      ({ message }: Error) => ({ status: 0, body: message, text: message, headers: [] }),
    ),
  startTraffic: (url: string, intervalMs: number): void => void (traffic = new Traffic(new URL(url), intervalMs)),
  stopTraffic: (): TrafficReport => traffic!.end(),
  resolve: (server: string, name: string): Promise<string> =>
    resolve(server, name).then(String, ({ code }: NodeJS.ErrnoException) => String(code)),
  startQueries: (server: string, name: string): void => void (stopQueries = startQueries(server, name)),
  stopQueries: (): QueryReport => stopQueries!(),
};

export type LanTasks = typeof tasks;

serveTasks(tasks);
