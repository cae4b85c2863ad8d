/** A sample backend in a worker thread, so that it keeps responding while the test's own thread is busy. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';

export class BackendThread {
  readonly id: string;
  readonly port: number;
  #worker: Worker | null = null;

  constructor(id: string, port: number) {
    this.id = id;
    this.port = port;
  }

  get isRunning(): boolean {
    return this.#worker !== null;
  }

  /** Resolves once the backend is listening on loopback. */
  async start(): Promise<void> {
    if (this.#worker !== null) throw new Error(`backend ${this.id} is already running`);
    const workerData = { id: this.id, host: '127.0.0.1', port: this.port };
    this.#worker = new Worker(new URL('backend-thread-main.ts', import.meta.url), { workerData, execArgv: [] });
    await once(this.#worker, 'message');
  }

  /** Closes all sockets without finishing any request, as the kernel does for a killed process. */
  async kill(): Promise<void> {
    const worker = this.#worker;
    this.#worker = null;
    await worker?.terminate();
  }
}
