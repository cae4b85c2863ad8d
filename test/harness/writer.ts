/**
 * Continuously changes a backend's weight through random nodes and records the outcomes. An acknowledged write must
 * persist, a rejected write must have no effect, and a write with an unknown outcome may do either.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiCall } from './api.ts';
import { SeededRandom } from './random.ts';

export interface WriterTarget {
  readonly call: ApiCall;
  readonly isRunning: boolean;
}

export interface WriterReport {
  readonly acknowledged: readonly { readonly revision: number; readonly weight: number }[];
  readonly refused: number;
  readonly unknown: number;
  /** Weights that the backend may have at the end. */
  readonly possible: ReadonlySet<number>;
}

export class Writer {
  readonly #random = new SeededRandom();
  readonly #nodes: readonly WriterTarget[];
  readonly #path: string;
  readonly #pauseMs: number;
  readonly #acknowledged: { revision: number; weight: number }[] = [];
  #possible = new Set<number>();
  #refused = 0;
  #unknown = 0;
  #running = true;
  #work: Promise<void> = Promise.resolve();

  constructor(nodes: readonly WriterTarget[], backend: string, pauseMs: number, pool = 'api') {
    this.#nodes = nodes;
    this.#path = `/v1/pools/${pool}/backends/${backend}?wait=commit`;
    this.#pauseMs = pauseMs;
  }

  start(): this {
    this.#work = this.#loop();
    return this;
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.length;
  }

  /** The acknowledged writes so far, oldest first. */
  get acknowledged(): WriterReport['acknowledged'] {
    return this.#acknowledged;
  }

  async stop(): Promise<WriterReport> {
    this.#running = false;
    await this.#work;
    return {
      acknowledged: this.#acknowledged,
      refused: this.#refused,
      unknown: this.#unknown,
      possible: this.#possible,
    };
  }

  async #loop(): Promise<void> {
    let weight = 100;
    while (this.#running) {
      // Consecutive weights differ, so each acknowledged write creates a new revision.
      weight = 1 + ((weight + 37) % 200);
      await this.#write(weight);
      await sleep(this.#pauseMs);
    }
  }

  async #write(weight: number): Promise<void> {
    const running = this.#nodes.filter((node) => node.isRunning);
    const node = running[this.#random.integer(0, running.length - 1)];
    if (node === undefined) return;
    try {
      const { status, body } = await node.call('PATCH', this.#path, { body: { weight } });
      if (status === 200) {
        this.#acknowledged.push({ revision: body.revision as number, weight });
        this.#possible = new Set([weight]);
      } else if (status === 503) this.#refused += 1;
      else this.#recordUnknown(weight);
    } catch (error) {
      // A refused connection, as from a node that is still starting, means that the request was never sent.
      const { code } = ((error as Error).cause ?? {}) as { code?: string };
      if (code === 'ECONNREFUSED') this.#refused += 1;
      else this.#recordUnknown(weight);
    }
  }

  #recordUnknown(weight: number): void {
    this.#unknown += 1;
    this.#possible.add(weight);
  }
}
