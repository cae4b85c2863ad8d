/** Supervises one worker thread, and restarts it with exponential backoff if it exits unexpectedly. */
import type { Worker } from 'node:worker_threads';
import { errorText, type LivenessProbe } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { STOP_GRACE_MS } from '../limits.ts';
import { Backoff } from './backoff.ts';
import { spawnCompactly } from '../threads/index.ts';

export interface SupervisedThreadOptions {
  readonly name: string;
  readonly log: Logger;
  /** Creates and connects the worker, for the first start and every restart. */
  readonly spawn: () => Worker;
  /** Called when the thread exits unexpectedly. Returns whether to restart it. */
  readonly onCrash: (error: unknown) => boolean;
}

export class SupervisedThread {
  readonly #options: SupervisedThreadOptions;
  readonly #backoff = new Backoff();
  #worker: Worker | null = null;
  #timer: NodeJS.Timeout | null = null;
  #stopping = false;
  /** Whether a liveness probe is waiting for its response. */
  #isProbePending = false;
  /** A thread responds to probes only once it has started, which has no time limit. */
  #hasResponded = false;

  constructor(options: SupervisedThreadOptions) {
    this.#options = options;
  }

  /** The running worker; null between a crash and the restart. */
  get worker(): Worker | null {
    return this.#worker;
  }

  start(): void {
    this.#stopping = false;
    const startedMs = performance.now();
    const worker = spawnCompactly(this.#options.spawn);
    let failure: unknown = null;
    this.#worker = worker;
    this.#isProbePending = this.#hasResponded = false;
    worker.once('error', (error: unknown) => {
      failure = error;
    });
    worker.once('exit', (exitCode: number) => {
      this.#worker = null;
      if (this.#stopping) return;
      this.#crashed(failure ?? new Error(`exited with code ${exitCode}`), performance.now() - startedMs);
    });
  }

  /**
   * Sends a liveness probe. Returns false if the previous one is unanswered. A thread that is being restarted counts as
   * alive.
   */
  probe(): boolean {
    if (this.#worker === null) return true;
    if (this.#isProbePending) return !this.#hasResponded;
    this.#isProbePending = true;
    this.#worker.postMessage({ type: 'ping' } satisfies LivenessProbe);
    return true;
  }

  onProbeResponse(): void {
    this.#isProbePending = false;
    this.#hasResponded = true;
  }

  #crashed(failure: unknown, livedMs: number): void {
    const { name, log, onCrash } = this.#options;
    if (!onCrash(failure)) return;
    const pauseMs = this.#backoff.next(livedMs);
    log.error({ name, err: failure, pauseMs, livedMs: Math.round(livedMs) }, `thread crashed: ${errorText(failure)}`);
    this.#timer = setTimeout(() => this.start(), pauseMs);
  }

  /**
   * Asks the thread to exit within `deadlineMs`, and terminates it after a grace period. Resolves when it has exited.
   */
  async stop(deadlineMs: number, extraGraceMs = 0): Promise<void> {
    this.#stopping = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    const worker = this.#worker;
    if (worker === null) return;
    const gone = new Promise<void>((settle) => worker.once('exit', () => settle()));
    worker.postMessage({ type: 'stop', deadlineMs });
    const limit = setTimeout(() => void worker.terminate(), deadlineMs + STOP_GRACE_MS + extraGraceMs);
    await gone;
    clearTimeout(limit);
  }
}
