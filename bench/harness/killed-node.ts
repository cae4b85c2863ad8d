/**
 * A real node that is killed while it starts on a snapshot and a long log behind it, and is asked by HTTP all the while: how
 * long until it is ready again, and what its clients were answered meanwhile.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeCommand } from '@flotilla/controlplane/state';
import { EntryKind, LevelStorage } from '@flotilla/raft';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { LAUNCHER } from './demo-run.ts';

const READY_WITHIN_MS = 600_000;
const ANSWER_WITHIN_MS = 10_000;
/** The least that a node takes: it has its snapshot after as many changes. */
const SNAPSHOT_EVERY = 50;
const PERSIST_COUNT = 4_096;
const BACKENDS = 100;
const ASK_EVERY_MS = 5;
const WEIGHT_MAX = 1_000;
/** In `/proc/PID/stat`, counted from behind the name of the command. */
const USER_TICKS_AT = 11;
const SYSTEM_TICKS_AT = 12;
const TICK_MS = 10;

type Ask = readonly [name: string, method: string, path: string, body?: object];
const BACKEND = '/v1/pools/main/backends/b1';
const QUESTIONS: readonly Ask[] = [
  ['ready', 'GET', '/ready'],
  ['read', 'GET', BACKEND],
  ['write', 'PATCH', BACKEND],
];

export class KilledNode {
  readonly #directory: string;
  readonly #ports: readonly number[];
  #child: ChildProcess | null = null;
  #weight = 1;

  private constructor(directory: string, ports: readonly number[]) {
    this.#directory = directory;
    this.#ports = ports;
  }

  /** Stopped, with a snapshot and so many changes of weights behind it. */
  static async prepare(directory: string, entries: number): Promise<KilledNode> {
    const node = new KilledNode(directory, await freePorts(2));
    const backends = Array.from({ length: BACKENDS }, (_, at) => ({ id: `b${at + 1}`, address: '127.0.0.1:9' }));
    const document = { pools: [{ name: 'main', health: { protocol: 'none' }, backends }] };
    writeFileSync(join(directory, 'cluster.json'), JSON.stringify(document));
    node.#start({ FLOTILLA_SNAPSHOT_EVERY: String(SNAPSHOT_EVERY) });
    await node.#whenAnswered('ready', READY_WITHIN_MS);
    for (let change = 0; change < 2 * SNAPSHOT_EVERY; change += 1) await node.#ask(QUESTIONS[2] as Ask);
    await node.end('SIGTERM');
    await lengthen(join(directory, 'data', 'raft'), entries);
    return node;
  }

  /** Kills it as soon as its API listens, when nothing of the log was compacted yet, and starts it again. */
  async measure(): Promise<Record<string, string>> {
    this.#start();
    await waitFor('the API', () => this.#ask(['live', 'GET', '/live']), { timeoutMs: READY_WITHIN_MS, everyMs: 1 });
    const killedMs = performance.now();
    await this.end('SIGKILL');
    this.#start();
    const since = (): string => `${((performance.now() - killedMs) / 1000).toFixed(2)} s`;
    const firsts: Record<string, string> = {};
    const counts = new Map<string, number>();
    let isOn = true;
    const asking = QUESTIONS.map(async (question) => {
      const [name] = question;
      while (isOn) {
        const status = await this.#ask(question);
        if (status === 200) firsts[`first ${name} (200)`] ??= since();
        const key = `${name} ${status ?? 'no answer'}`;
        counts.set(key, (counts.get(key) ?? 0) + 1);
        await sleep(ASK_EVERY_MS);
      }
    });
    await waitFor('all to be answered', () => Object.keys(firsts).length === QUESTIONS.length, {
      timeoutMs: READY_WITHIN_MS,
    });
    const peak = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${this.#child?.pid}/status`, 'utf8'))?.[1];
    const processorMs = this.#processorMs();
    isOn = false;
    await Promise.all(asking);
    const asked = [...counts].map(([key, count]) => `${key}: ${count}`).join(', ');
    return {
      ...firsts,
      'processor time': `${(processorMs / 1000).toFixed(2)} s`,
      'most memory': `${Math.round(Number(peak) / 1024)} MiB`,
      asked,
    };
  }

  /** That the node has used: tells on a busy machine, too, what an idle one would take at most. */
  #processorMs(): number {
    const stat = readFileSync(`/proc/${this.#child?.pid}/stat`, 'utf8');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return (Number(fields[USER_TICKS_AT]) + Number(fields[SYSTEM_TICKS_AT])) * TICK_MS;
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child;
    if (child === null) return;
    this.#child = null;
    const ended = new Promise((settle) => child.once('exit', settle));
    child.kill(signal);
    await ended;
  }

  #start(env: Readonly<Record<string, string>> = {}): void {
    const [api, raft] = this.#ports;
    this.#child = spawn(LAUNCHER, ['node'], {
      cwd: this.#directory,
      stdio: ['ignore', 'ignore', 'inherit'],
      env: {
        ...process.env,
        FLOTILLA_NODE_ID: 'n1',
        FLOTILLA_DATA_DIR: join(this.#directory, 'data'),
        FLOTILLA_API_LISTEN: `127.0.0.1:${api}`,
        FLOTILLA_RAFT_LISTEN: `127.0.0.1:${raft}`,
        FLOTILLA_BIND_ADDRESS: '127.0.0.1',
        FLOTILLA_PROXY_THREADS: '1',
        FLOTILLA_LOG_LEVEL: 'error',
        FLOTILLA_INITIAL_CONFIG: join(this.#directory, 'cluster.json'),
        ...env,
      },
    });
  }

  #whenAnswered(path: string, timeoutMs: number): Promise<boolean> {
    return waitFor(path, async () => (await this.#ask([path, 'GET', `/${path}`])) === 200, { timeoutMs });
  }

  /** The status; null where nobody answered. */
  async #ask([name, method, path]: Ask): Promise<number | null> {
    const weight = (this.#weight = 1 + (this.#weight % WEIGHT_MAX));
    const body = name === 'write' ? { body: JSON.stringify({ weight }) } : {};
    const headers = { connection: 'close', ...(name === 'write' ? { 'content-type': 'application/json' } : {}) };
    try {
      const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
      const answer = await fetch(`http://127.0.0.1:${this.#ports[0]}${path}`, { method, headers, signal, ...body });
      await answer.arrayBuffer();
      return answer.status;
    } catch {
      return null; // Not listening yet, or killed.
    }
  }
}

/** Writes what a node writes, without the node: it would take a snapshot every 20,000 entries. */
async function lengthen(directory: string, count: number): Promise<void> {
  const storage = new LevelStorage({ directory });
  const { snapshot, entries, hard, identity } = await storage.open();
  const last = entries.at(-1);
  if (snapshot === null || last === undefined || identity === null) throw new Error('the node left no snapshot');
  for (let done = 0; done < count; done += PERSIST_COUNT) {
    const append = Array.from({ length: Math.min(PERSIST_COUNT, count - done) }, (_, at) => {
      const number = done + at + 1;
      const change = { v: 1, type: 'backend.set', pool: 'main', id: `b${1 + (number % BACKENDS)}` } as const;
      return {
        index: last.index + number,
        term: last.term,
        kind: EntryKind.normal,
        stampMs: last.stampMs + number,
        origin: identity.replica,
        seq: number,
        data: encodeCommand({ ...change, weight: 1 + (Math.floor(number / BACKENDS) % WEIGHT_MAX) }),
      };
    });
    const commit = append.at(-1)?.index ?? last.index;
    await storage.persist({ hard: { ...hard, commit }, truncateFrom: null, append, installSnapshot: null });
  }
  await storage.close();
}
