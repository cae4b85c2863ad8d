/** Runs on a machine of a test's network: asks APIs there, and measures what clients would see. */
import { Resolver } from 'node:dns/promises';
import { connect } from 'node:net';

const EVERY_MS = 5;
const GIVE_UP_MS = 5_000;
const FAILURES_MAX_COUNT = 10;

export type AgentTask =
  | { readonly type: 'call'; readonly method: string; readonly url: string; readonly body: unknown }
  | { readonly type: 'start'; readonly url: string }
  | { readonly type: 'stop' }
  | { readonly type: 'start-queries'; readonly server: string; readonly name: string }
  | { readonly type: 'stop-queries' };

export type AgentQuestion = AgentTask & { readonly id: number };

export interface AgentAnswer {
  readonly id: number;
  readonly value: unknown;
}

export interface TrafficReport {
  readonly answered: number;
  /** Connections that ended without a whole answer, by reason. */
  readonly failed: Readonly<Record<string, number>>;
  /** Start time, end time and reason of the first failures, to compare with logs. */
  readonly failures: readonly string[];
  /** The longest time without an answer. */
  readonly silenceMs: number;
  /** The slowest answer. */
  readonly slowestMs: number;
}

export interface QueryReport {
  answered: number;
  /** Queries that got an ICMP "port unreachable". Resolvers repeat a lost query, but give up on a refused one. */
  refused: number;
}

/** Sends a DNS query every few milliseconds, until the returned function is called. */
function startQueries(server: string, name: string): () => QueryReport {
  const report = { answered: 0, refused: 0 };
  const timer = setInterval(() => {
    const resolver = new Resolver({ tries: 1, timeout: 1_000 });
    resolver.setServers([server]);
    resolver.resolve4(name).then(
      () => (report.answered += 1),
      ({ code }: NodeJS.ErrnoException) => (report.refused += code === 'ECONNREFUSED' ? 1 : 0),
    );
  }, EVERY_MS);
  return () => {
    clearInterval(timer);
    return report;
  };
}

class Traffic {
  answered = 0;
  failed: Record<string, number> = {};
  readonly failures: string[] = [];
  silenceMs = 0;
  slowestMs = 0;
  #lastMs = performance.now();
  readonly #timer: NodeJS.Timeout;

  constructor(url: URL) {
    this.#timer = setInterval(() => this.#open(url), EVERY_MS);
  }

  end(): TrafficReport {
    clearInterval(this.#timer);
    this.#heard();
    const { answered, failed, failures, silenceMs, slowestMs } = this;
    return { answered, failed, failures, silenceMs: Math.round(silenceMs), slowestMs: Math.round(slowestMs) };
  }

  #heard(): void {
    const nowMs = performance.now();
    this.silenceMs = Math.max(this.silenceMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }

  #open({ hostname, port, pathname, host }: URL): void {
    const startMs = performance.now();
    const startedAt = new Date();
    const socket = connect({ host: hostname.replace(/^\[(.*)\]$/, '$1'), port: Number(port || 80) });
    let text = '';
    let isOver = false;
    const over = (fault: string): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(late);
      socket.destroy();
      if (fault !== '') {
        this.failed[fault] = (this.failed[fault] ?? 0) + 1;
        if (this.failures.length < FAILURES_MAX_COUNT)
          this.failures.push(`${startedAt.toISOString()} to ${new Date().toISOString()}: ${fault}`);
        return;
      }
      this.answered++;
      this.slowestMs = Math.max(this.slowestMs, performance.now() - startMs);
      this.#heard();
    };
    const late = setTimeout(() => over('no answer'), GIVE_UP_MS);
    socket.on('connect', () => socket.write(`GET ${pathname} HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`));
    socket.setEncoding('latin1').on('data', (chunk: string) => (text += chunk));
    socket.on('end', () => over(/^HTTP\/1\.1 [23]/.test(text) ? '' : text.slice(0, 12) || 'closed'));
    socket.on('error', (error: NodeJS.ErrnoException) => over(error.code ?? error.message));
  }
}

let traffic: Traffic | null = null;
let stopQueries: (() => QueryReport) | undefined;

async function answer(question: AgentQuestion): Promise<unknown> {
  if (question.type === 'start') {
    traffic = new Traffic(new URL(question.url));
    return null;
  }
  if (question.type === 'stop') {
    const report = traffic?.end();
    traffic = null;
    return report;
  }
  if (question.type === 'start-queries') {
    stopQueries = startQueries(question.server, question.name);
    return null;
  }
  if (question.type === 'stop-queries') return stopQueries?.();
  const { method, url, body } = question;
  const sent = body === null ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
  try {
    const response = await fetch(url, { method, signal: AbortSignal.timeout(GIVE_UP_MS), ...sent });
    const text = await response.text();
    return { status: response.status, body: text.startsWith('{') ? (JSON.parse(text) as unknown) : text };
  } catch (error) {
    return { status: 0, body: String(error) };
  }
}

process.on('disconnect', () => process.exit());
process.on('message', (question: AgentQuestion) => {
  void answer(question).then((value) => process.send?.({ id: question.id, value } satisfies AgentAnswer));
});
