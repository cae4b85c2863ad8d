/** Reports the labelled containers of this node's Docker engine. */
import { hash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorText } from '@flotilla/shared';
import type { Provider, Update } from '../providers/index.ts';
import { localSubnets } from './address.ts';
import { Engine } from './engine.ts';
import { Inventory } from './inventory.ts';
import { Translator } from './translator.ts';
import { Wakeup } from './wakeup.ts';

const TIMING = { requestTimeoutMs: 10_000, periodMs: 10_000, retryMs: 1_000 };

export interface DockerOptions {
  readonly socketPath: string;
  /** The address at which all nodes reach the published ports, or null to use the addresses of the containers. */
  readonly hostAddress: string | null;
  readonly timing?: typeof TIMING;
}

export class DockerProvider implements Provider {
  readonly #options: DockerOptions;
  readonly #timing: typeof TIMING;
  readonly #changed = new Wakeup();
  readonly #translator = new Translator();
  readonly #inventory: Inventory;
  #error: string | null = null;

  constructor(options: DockerOptions) {
    this.#options = options;
    this.#timing = options.timing ?? TIMING;
    const engine = new Engine(options.socketPath, this.#timing.requestTimeoutMs);
    this.#inventory = new Inventory(engine, () => this.#changed.notify());
  }

  async *watch(outer: AbortSignal): AsyncIterable<Update> {
    const ended = new AbortController();
    const signal = AbortSignal.any([outer, ended.signal]);
    const polling = this.#poll(signal);
    let previous = '';
    try {
      for (;;) {
        await this.#changed.wait(signal);
        if (signal.aborted) return;
        const update = this.#currentUpdate();
        const text = JSON.stringify(update);
        if (update === null || text === previous) continue;
        previous = text;
        yield update;
      }
    } finally {
      ended.abort();
      await polling;
    }
  }

  #currentUpdate(): Update | null {
    if (this.#error !== null) return { type: 'error', message: this.#error };
    const { containers, engineId, self } = this.#inventory;
    if (containers === null) return null;
    const host = { address: this.#options.hostAddress, isOnLink: localSubnets(), self };
    // Nodes of one engine report different endpoints if they have different host addresses.
    const origin = engineId === '' ? '' : hash('sha256', JSON.stringify([engineId, host.address]));
    return { type: 'complete', origin, ...this.#translator.translate(containers, host, performance.now()) };
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const report = (error: string | null): void => {
      this.#error = error;
      this.#changed.notify();
    };
    while (!signal.aborted) {
      try {
        await this.#inventory.watch(this.#timing.periodMs, signal, () => report(null));
      } catch (error) {
        if (signal.aborted) return;
        report(describeFailure(this.#options.socketPath, error));
        await sleep(this.#timing.retryMs, undefined, { signal }).catch(() => undefined);
      }
    }
  }
}

function describeFailure(socketPath: string, error: unknown): string {
  const advice =
    (error as NodeJS.ErrnoException).code === 'EACCES'
      ? 'Add the user of the node to the group that owns the socket'
      : 'Check that the engine runs and that --docker-socket names its socket';
  return `cannot read containers from ${socketPath}: ${errorText(error)}. ${advice}`;
}
