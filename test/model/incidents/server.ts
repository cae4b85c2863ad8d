/** A simulated application server with workers and a backlog. It works on a request even if its client has left. */
import type { Agenda } from '../agenda.ts';

const NETWORK_MS = 0.5;
/** Multiples of the golden ratio spread the failures evenly. */
const GOLDEN_RATIO = 0.618;

export class Server {
  slowdown = 1;
  hangs = false;
  failingRatio = 0;
  /** How long a health check takes, once it has a worker. */
  checkMs = 0;
  readonly #agenda: Agenda;
  readonly #workersCount: number;
  readonly #backlog: { readonly workMs: number; readonly done: () => void }[] = [];
  readonly #hung: (() => void)[] = [];
  #busyCount = 0;
  #seenCount = 0;

  constructor(agenda: Agenda, workersCount: number) {
    this.#agenda = agenda;
    this.#workersCount = workersCount;
  }

  serve(workMs: number, respond: (status: number) => void): void {
    const fails = (this.#seenCount++ * GOLDEN_RATIO) % 1 < this.failingRatio;
    if (fails) this.#agenda.after(NETWORK_MS, () => respond(500));
    else this.#enqueue(workMs, () => respond(200));
  }

  check(bypassesWorkers: boolean, done: () => void): void {
    if (bypassesWorkers) this.#agenda.after(NETWORK_MS, done);
    else this.#enqueue(this.checkMs, done);
  }

  /** Stops all work for a moment, as a garbage collection does. */
  pause(forMs: number): void {
    this.hangs = true;
    this.#agenda.after(forMs, () => this.recover());
  }

  recover(): void {
    Object.assign(this, { slowdown: 1, hangs: false, failingRatio: 0, checkMs: 0 });
    for (const finish of this.#hung.splice(0)) finish();
    this.#work();
  }

  #enqueue(workMs: number, done: () => void): void {
    this.#backlog.push({ workMs, done });
    this.#work();
  }

  #work(): void {
    while (!this.hangs && this.#busyCount < this.#workersCount) {
      const job = this.#backlog.shift();
      if (job === undefined) return;
      this.#busyCount++;
      const finish = (): void => {
        if (this.hangs) return void this.#hung.push(finish);
        this.#busyCount--;
        this.#agenda.after(NETWORK_MS, job.done);
        this.#work();
      };
      this.#agenda.after(job.workMs * this.slowdown, finish);
    }
  }
}
