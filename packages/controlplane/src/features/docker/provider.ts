/** Reports the labelled containers of this node's Docker engine. */
import { hash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorText } from '@flotilla/shared';
import type { Provider, Update } from '../providers/index.ts';
import { localSubnets } from './address.ts';
import { Engine, UnsupportedEngineError } from './engine.ts';
import { Inventory } from './inventory.ts';
import { currentSocket, ENGINE_DIRECTORY, isDeletedMount } from './socket.ts';
import { Translator } from './translator.ts';
import { Wakeup } from './wakeup.ts';

const TIMING = { requestTimeoutMs: 10_000, periodMs: 10_000, retryMs: 1_000 };

type Failure = Extract<Update, { type: 'error' }>;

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
  #error: Failure | null = null;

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
    if (this.#error !== null) return this.#error;
    const { containers, engineId, self, networks } = this.#inventory;
    if (containers === null) return null;
    const host = { address: this.#options.hostAddress, isOnLink: localSubnets(), self, networks };
    // Nodes of one engine report different endpoints if they have different host addresses.
    const origin = engineId === '' ? '' : hash('sha256', JSON.stringify([engineId, host.address]));
    return { type: 'complete', origin, ...this.#translator.translate(containers, host, performance.now()) };
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const report = (error: Failure | null): void => {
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

function describeFailure(socketPath: string, error: unknown): Failure {
  const path = currentSocket(socketPath);
  const failure = (reason: string, advice: string, needsOperator: boolean): Failure => ({
    type: 'error',
    message: `cannot read containers from ${path}: ${reason}. ${advice}`,
    needsOperator,
  });
  if (error instanceof UnsupportedEngineError)
    return failure(error.message, 'Remove --docker-socket, and list the containers as backends', true);
  if (isDeletedMount(path)) {
    const advice = `Restart the container of this node. To avoid this, also mount the socket's directory at ${ENGINE_DIRECTORY}`;
    return failure('the engine has deleted the socket that is mounted here', advice, true);
  }
  // The engine sets the group of a new socket only after it has created it, so this error can pass.
  if ((error as NodeJS.ErrnoException).code === 'EACCES')
    return failure(errorText(error), 'Add the user of the node to the group that owns the socket', false);
  return failure(errorText(error), 'Check that the engine runs and that --docker-socket names its socket', false);
}
