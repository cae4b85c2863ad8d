/** Lets the sample backend act like a server with a fixed number of workers and one backlog. */
export class Workers {
  readonly #backlog: (() => void)[] = [];
  #maxCount = Infinity;
  #busyCount = 0;

  resize(maxCount: number): void {
    this.#maxCount = maxCount;
    this.#startNext();
  }

  /** Like most servers, it also runs the work of a client that has left in the meantime. */
  async run(work: () => Promise<void>): Promise<void> {
    if (this.#busyCount < this.#maxCount) this.#busyCount += 1;
    else await new Promise<void>((resolve) => this.#backlog.push(resolve));
    try {
      await work();
    } finally {
      this.#busyCount -= 1;
      this.#startNext();
    }
  }

  #startNext(): void {
    while (this.#busyCount < this.#maxCount && this.#backlog.length > 0) {
      this.#busyCount += 1;
      this.#backlog.shift()?.();
    }
  }
}
