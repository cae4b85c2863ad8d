/** Requests that wait until the proxy threads serve a revision. */

export class RevisionWaiters {
  /** The revision for which each callback waits. */
  readonly #waiters = new Map<(served: boolean) => void, number>();

  get size(): number {
    return this.#waiters.size;
  }

  /** Resolves to true when `settle` reaches the revision, or to false after the timeout. */
  wait(revision: number, timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const done = (served: boolean): void => {
        clearTimeout(timer);
        this.#waiters.delete(done);
        resolve(served);
      };
      const timer = setTimeout(done, timeoutMs, false);
      this.#waiters.set(done, revision);
    });
  }

  /** Resolves the waiters for all revisions up to `active`. */
  settle(active: number): void {
    for (const [done, revision] of this.#waiters) if (revision <= active) done(true);
  }
}
