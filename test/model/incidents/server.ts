/** A simulated application server with workers and a backlog. It works on a request even if its client has left. */
import type { Agenda } from '../agenda.ts';
import type { RequestType } from './site.ts';

const NETWORK_MS = 0.5;
/** Multiples of the golden ratio spread the failures evenly. */
const GOLDEN_RATIO = 0.618;
/** A cold server is this many times slower at first, and has its usual speed after this many requests. */
const COLD_SLOWDOWN = 8;
const WARM_COUNT = 200;

export interface Job {
  readonly type: RequestType;
  readonly workMs: number;
  readonly needsWorker: boolean;
  readonly status: number;
}

const HEALTHY = {
  slowdown: 1,
  hangs: false,
  failingRatio: 0,
  failsPosts: false,
  failsReports: false,
  hasLostFiles: false,
};

/** A request makes this many queries, each of which is as slow as the database is at that time. */
const QUERIES_COUNT = 4;

/** It does as much as `workers` would, but only with very many open requests. */
export interface Database {
  readonly workers: number;
  openCount: number;
}

export interface Capacity {
  readonly workers: number;
  readonly slowdown: number;
  readonly isAsync: boolean;
  readonly takesBatches: boolean;
  readonly database: Database | null;
}

export class Server {
  /** What an incident changes. */
  readonly faults = { ...HEALTHY };
  readonly #agenda: Agenda;
  readonly #capacity: Capacity;
  readonly #backlog: { readonly workMs: number; readonly done: () => void }[] = [];
  readonly #hung: (() => void)[] = [];
  #busyCount = 0;
  #seenCount = 0;
  #servedCount = Infinity;

  constructor(agenda: Agenda, capacity: Capacity) {
    this.#agenda = agenda;
    this.#capacity = capacity;
  }

  serve({ type, workMs, needsWorker, status }: Job, respond: (status: number) => void): void {
    const { failingRatio, failsPosts, failsReports, hasLostFiles } = this.faults;
    const fails = needsWorker && (this.#seenCount++ * GOLDEN_RATIO) % 1 < failingRatio;
    if (hasLostFiles) this.#agenda.after(NETWORK_MS, () => respond(404));
    else if (fails || (failsPosts && type === 'post') || (failsReports && type === 'report'))
      this.#agenda.after(NETWORK_MS, () => respond(500));
    else if (!needsWorker) this.#agenda.after(NETWORK_MS + workMs, () => respond(status));
    else {
      this.#backlog.push({ workMs, done: () => respond(status) });
      this.#work();
    }
  }

  /** Empties the caches, which each further request helps to fill. */
  restart(): void {
    this.#servedCount = 0;
  }

  /** Stops the workers for a moment, as a garbage collection does. */
  pause(forMs: number): void {
    this.faults.hangs = true;
    this.#agenda.after(forMs, () => this.recover());
  }

  recover(): void {
    Object.assign(this.faults, HEALTHY);
    for (const finish of this.#hung.splice(0)) finish();
    this.#work();
  }

  #work(): void {
    const { workers, slowdown, isAsync, takesBatches, database } = this.#capacity;
    const maxCount = takesBatches ? 1 : isAsync || database !== null ? Infinity : workers;
    while (!this.faults.hangs && this.#busyCount < maxCount && this.#backlog.length > 0) {
      const jobs = this.#backlog.splice(0, takesBatches ? Infinity : 1);
      this.#busyCount++;
      const finish = (): void => {
        if (this.faults.hangs) return void this.#hung.push(finish);
        this.#busyCount--;
        for (const { done } of jobs) this.#agenda.after(NETWORK_MS, done);
        this.#work();
      };
      const coldSlowdown = 1 + (COLD_SLOWDOWN - 1) * Math.max(0, 1 - this.#servedCount / WARM_COUNT);
      this.#servedCount += jobs.length;
      const meanMs = jobs.reduce((sum, { workMs }) => sum + workMs, 0) / jobs.length;
      const workMs = meanMs * (1 + (jobs.length - 1) / workers) * slowdown * this.faults.slowdown * coldSlowdown;
      if (database === null) this.#agenda.after(workMs, finish);
      else this.#query(database, workMs / QUERIES_COUNT, QUERIES_COUNT, finish);
    }
  }

  #query(database: Database, queryMs: number, leftCount: number, finish: () => void): void {
    if (leftCount === 0) return finish();
    this.#agenda.after(queryMs * (1 + database.openCount++ / database.workers), () => {
      database.openCount--;
      this.#query(database, queryMs, leftCount - 1, finish);
    });
  }
}
