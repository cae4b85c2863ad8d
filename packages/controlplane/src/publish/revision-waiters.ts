/** Requests that wait until the proxy threads serve a revision. */

interface Waiter {
  readonly revision: number;
  readonly done: (served: boolean) => void;
  readonly timer: NodeJS.Timeout;
}

export class RevisionWaiters {
  #waiters: Waiter[] = [];

  get size(): number {
    return this.#waiters.length;
  }

  /** Resolves to true when `settle` reaches the revision, or to false after the timeout. */
  wait(revision: number, timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        this.#waiters = this.#waiters.filter((each) => each !== waiter);
        resolve(false);
      }, timeoutMs);
      const waiter: Waiter = { revision, done: resolve, timer };
      this.#waiters.push(waiter);
    });
  }

  /** Resolves the waiters for all revisions up to `active`. */
  settle(active: number): void {
    if (this.#waiters.length === 0) return;
    const rest: Waiter[] = [];
    for (const waiter of this.#waiters) {
      if (waiter.revision > active) {
        rest.push(waiter);
        continue;
      }
      clearTimeout(waiter.timer);
      waiter.done(true);
    }
    this.#waiters = rest;
  }
}
