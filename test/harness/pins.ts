/** Checks that pins are durable: once the API has returned a session, every node must keep it on the same backend. */
import { request as requestHttp } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiCall } from './api.ts';
import { REFUSED_PAUSE_MS } from './durability.ts';
import type { TrafficTarget } from './traffic.ts';

const REQUEST_TIMEOUT_MS = 5_000;
const LIST_LIMIT = 10_000;
const PAUSE_MS = 2;

export interface PinsOptions {
  /** The request header that carries the session key. */
  readonly header: string;
  readonly pool: string;
  readonly targets: readonly TrafficTarget[];
  readonly calls: readonly ApiCall[];
}

export class Pins {
  readonly violations: string[] = [];
  readonly #options: PinsOptions;
  readonly #seen = new Map<string, string>();
  #number = 0;
  #isRunning = false;
  #work: Promise<unknown> = Promise.resolve();

  constructor(options: PinsOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#seen.size;
  }

  resume(): void {
    this.#isRunning = true;
    this.#work = Promise.all(this.#options.targets.map((target, index) => this.#createSessions(target, index)));
  }

  async pause(): Promise<void> {
    this.#isRunning = false;
    await this.#work;
  }

  async check(id: string, call: ApiCall): Promise<void> {
    const { pool } = this.#options;
    const { body } = await call('GET', `/v1/sessions?pool=${pool}&limit=${LIST_LIMIT}&consistency=local`);
    const items = body.items as { readonly key: string; readonly backend: string }[];
    const found = new Map(items.map(({ key, backend }) => [key, backend]));
    for (const [key, backend] of this.#seen) {
      if (found.get(key) !== backend)
        this.violations.push(`${id}: session ${key} is pinned to ${found.get(key)}, expected ${backend}`);
    }
  }

  /** Creates sessions in a loop, and looks each one up through a different node. */
  async #createSessions(target: TrafficTarget, index: number): Promise<void> {
    const { header, pool, calls } = this.#options;
    const call = calls[(index + 1) % calls.length] as ApiCall;
    while (this.#isRunning) {
      const user = `u${(this.#number += 1)}`;
      try {
        await get(target, { [header]: user });
        const { status, body } = await call('GET', `/v1/sessions/${pool}/${user}`, { timeoutMs: REQUEST_TIMEOUT_MS });
        if (status === 200) this.#seen.set(body.key as string, body.backend as string);
      } catch {
        // The node is down or still starting, so there is no pin to record.
        await sleep(REFUSED_PAUSE_MS);
      }
      await sleep(PAUSE_MS);
    }
  }
}

function get({ host, port }: TrafficTarget, headers: Readonly<Record<string, string>>): Promise<void> {
  return new Promise((resolve, reject) => {
    const outgoing = requestHttp({ host, port, path: '/', agent: false, headers }, (incoming) => {
      incoming.resume();
      incoming.once('close', resolve);
    });
    outgoing.setTimeout(REQUEST_TIMEOUT_MS, () => outgoing.destroy(new Error('request timed out')));
    outgoing.once('error', reject);
    outgoing.end();
  });
}
