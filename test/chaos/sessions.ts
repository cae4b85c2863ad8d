/**
 * Sticky sessions across nodes. Each client keeps its cookie and sends every request through a different node. While
 * the backend named in the cookie is up, requests must reach it and the client must not get a cookie for another
 * backend.
 */
import { request as requestHttp } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TrafficTarget } from '../harness/traffic.ts';

const RESPONSE_TIMEOUT_MS = 10_000;
const ERRORS_MAX_COUNT = 10;

export interface SessionsOptions {
  readonly targets: readonly TrafficTarget[];
  readonly count: number;
  readonly pauseMs: number;
  /** Whether clients should avoid the node right now. */
  readonly isDown: (id: string) => boolean;
  /** How many times the node has gone down so far. */
  readonly downCount: (id: string) => number;
  /** True from the moment the backend is killed until every node considers it up again. */
  readonly isBackendDown: (id: string) => boolean;
  /** The number of backend kills so far. */
  readonly killCount: () => number;
}

export interface SessionCounts {
  readonly ok: number;
  readonly failed: number;
  readonly excused: number;
  readonly strayed: number;
}

export class Sessions {
  readonly #options: SessionsOptions;
  readonly #counts = { ok: 0, failed: 0, excused: 0, strayed: 0 };
  readonly errors: string[] = [];
  readonly #pending = new Set<Promise<unknown>>();
  #running = true;
  #work: Promise<void>[] = [];

  constructor(options: SessionsOptions) {
    this.#options = options;
  }

  start(): this {
    this.#work = Array.from({ length: this.#options.count }, (_, number) => this.#session(number));
    return this;
  }

  get counts(): SessionCounts {
    return { ...this.#counts };
  }

  /** Waits until the requests that have been sent so far are counted. The sessions continue. */
  async settle(): Promise<void> {
    await Promise.all(this.#pending);
  }

  async stop(): Promise<void> {
    this.#running = false;
    await Promise.all(this.#work);
  }

  async #session(number: number): Promise<void> {
    const { targets, pauseMs, isDown } = this.#options;
    let cookie = '';
    let turn = number;
    while (this.#running) {
      turn += 1;
      const up = targets.filter(({ id }) => !isDown(id));
      const target = up[turn % Math.max(1, up.length)];
      if (target !== undefined) {
        const killsBefore = this.#options.killCount();
        const request = this.#request(target, cookie);
        this.#pending.add(request);
        const response = await request;
        this.#pending.delete(request);
        if (response !== null) {
          this.#check(`session ${number} through ${target.id}`, { cookie, killsBefore, ...response });
          cookie = response.given === '' ? cookie : response.given;
        }
      }
      await sleep(pauseMs);
    }
  }

  #check(
    label: string,
    seen: { readonly cookie: string; readonly backend: string; readonly given: string; readonly killsBefore: number },
  ): void {
    const pinned = backendOf(seen.cookie);
    const isCookieUnchanged = seen.given === '' || backendOf(seen.given) === pinned;
    const { isBackendDown, killCount } = this.#options;
    const mayMove = pinned === '' || isBackendDown(pinned) || seen.killsBefore !== killCount();
    if (mayMove || (seen.backend === pinned && isCookieUnchanged)) {
      this.#counts.ok += 1;
      return;
    }
    this.#counts.strayed += 1;
    this.#recordError(`${label}: pinned to ${pinned}, reached ${seen.backend}, received the cookie "${seen.given}"`);
  }

  /** Sends one request. Returns null if it fails. */
  async #request(
    target: TrafficTarget,
    cookie: string,
  ): Promise<{ readonly backend: string; readonly given: string } | null> {
    const { isDown, downCount, killCount } = this.#options;
    const downBefore = downCount(target.id);
    const killsBefore = killCount();
    try {
      return await sessionRequest(target, cookie);
    } catch (error) {
      const isExcused = isDown(target.id) || downBefore !== downCount(target.id) || killsBefore !== killCount();
      this.#counts[isExcused ? 'excused' : 'failed'] += 1;
      if (!isExcused) this.#recordError(`session through ${target.id}: ${(error as Error).message}`);
      return null;
    }
  }

  #recordError(message: string): void {
    if (this.errors.length < ERRORS_MAX_COUNT) this.errors.push(`${new Date().toISOString()} ${message}`);
  }
}

/** Extracts the backend from a cookie of the form `NAME=backend.expiry.signature`. */
const backendOf = (cookie: string): string => cookie.slice(cookie.indexOf('=') + 1).split('.')[0] ?? '';

/** Returns the backend that responded, and the cookie that the node set, if any. */
export function sessionRequest(
  target: TrafficTarget,
  cookie: string,
): Promise<{ readonly backend: string; readonly given: string }> {
  return new Promise((settle, reject) => {
    const { host, port } = target;
    const headers = cookie === '' ? {} : { cookie };
    const outgoing = requestHttp({ host, port, path: '/session', agent: false, headers });
    outgoing.setTimeout(RESPONSE_TIMEOUT_MS, () => outgoing.destroy(new Error('the request timed out')));
    outgoing.on('error', reject);
    outgoing.on('response', (incoming) => {
      let text = '';
      incoming.setEncoding('utf8');
      incoming.on('data', (chunk: string) => {
        text += chunk;
      });
      incoming.on('error', reject);
      incoming.on('end', () => {
        if (incoming.statusCode !== 200) return reject(new Error(`status ${incoming.statusCode}: ${text}`));
        const [given = ''] = (incoming.headers['set-cookie'] ?? []).map((line) => line.split(';')[0] ?? '');
        return settle({ backend: (JSON.parse(text) as { backend: string }).backend, given });
      });
    });
    outgoing.end();
  });
}
