/** Backends that serve one request at a time, as synchronous workers do, and seeded open-loop traffic for them. */
import { once } from 'node:events';
import { Agent, createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '../../test/harness/random.ts';
import { sum } from './verdict.ts';

const WORKERS_COUNT = 12;

export interface Workload {
  readonly seed: number;
  readonly seconds: number;
  readonly serviceMs: number;
  /** The offered work, as a part of the workers' capacity. */
  readonly load: number;
  /** Half of the workers take this many times as long as the others. */
  readonly slowdown: number;
  /** The part of the requests that the first balancer gets. By default, all get equal parts. */
  readonly skew?: number;
}

export interface Outcome {
  readonly meanMs: number;
  readonly failed: number;
  /** The most requests that one worker had at once. */
  readonly peak: number;
}

export class SlowWorkers {
  readonly addresses: string[] = [];
  #peak = 0;
  #slowdown = 1;

  static async start(): Promise<SlowWorkers> {
    const workers = new SlowWorkers();
    for (let index = 0; index < WORKERS_COUNT; index++) await workers.#listen(index % 2 === 1);
    return workers;
  }

  async #listen(isSlow: boolean): Promise<void> {
    let [open, freeAtMs] = [0, 0];
    const server = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
      const workMs = Number(request.url?.split('?')[1]) * (isSlow ? this.#slowdown : 1);
      // Health checks have no service time, and do not occupy the worker.
      if (Number.isNaN(workMs)) return void response.end();
      this.#peak = Math.max(this.#peak, ++open);
      const nowMs = performance.now();
      freeAtMs = Math.max(freeAtMs, nowMs) + workMs;
      setTimeout(() => {
        open--;
        response.end();
      }, freeAtMs - nowMs);
    });
    await once(server.listen(0, '127.0.0.1').unref(), 'listening');
    this.addresses.push(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  }

  /** Sends Poisson arrivals with exponential service times to `urls`, which must lead to these workers. */
  async measure(
    urls: readonly string[],
    { seed, seconds, serviceMs, load, slowdown, skew }: Workload,
  ): Promise<Outcome> {
    [this.#peak, this.#slowdown] = [0, slowdown];
    const random = new SeededRandom(seed);
    const routing = random.fork();
    const exponential = (mean: number): number => -Math.log(1 - random.next()) * mean;
    const gapMs = serviceMs / (load * (WORKERS_COUNT / 2) * (1 + 1 / slowdown));
    const agent = new Agent({ keepAlive: true, scheduling: 'fifo' });
    const pending: Promise<number | null>[] = [];
    const startMs = performance.now();
    for (let atMs = startMs; atMs < startMs + seconds * 1000; atMs += exponential(gapMs)) {
      const waitMs = atMs - performance.now();
      if (waitMs > 1) await sleep(waitMs);
      const isEven = skew === undefined || urls.length === 1;
      const url = routing.pick(isEven ? urls : routing.chance(skew) ? urls.slice(0, 1) : urls.slice(1));
      pending.push(responseMs(`${url}?${exponential(serviceMs).toFixed(2)}`, agent));
    }
    const times = (await Promise.all(pending)).filter((ms) => ms !== null);
    agent.destroy();
    return { meanMs: sum(times) / times.length, failed: pending.length - times.length, peak: this.#peak };
  }
}

/** Resolves with null if the request fails. */
function responseMs(url: string, agent: Agent): Promise<number | null> {
  const startMs = performance.now();
  return new Promise((resolve) => {
    get(url, { agent }, (response) => {
      response.resume().once('close', () => resolve(response.statusCode === 200 ? performance.now() - startMs : null));
    }).on('error', () => resolve(null));
  });
}
