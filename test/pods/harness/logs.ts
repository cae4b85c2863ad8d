/** Collects the logs of a cluster's programs and pods, including those of pods that a test has replaced. */
import { cpSync, globSync, linkSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { REPOSITORY } from '../../harness/process.ts';

const RESULTS = join(process.env['FLOTILLA_TEST_RESULTS'] ?? join(REPOSITORY, '.test-results'), 'pods');
const PATTERNS = ['*/*.log', '*/log/pods/*/*/*.log'];
const SCAN_INTERVAL_MS = 1_000;

export class MachineLogs {
  readonly #directory: string;
  /** The kubelet deletes a pod's log with the pod. A hard link in this directory keeps the file, up to its last line. */
  readonly #links: string;
  readonly #linked = new Set<string>();
  readonly #timer = setInterval(() => this.#linkNewLogs(), SCAN_INTERVAL_MS).unref();

  /** `directory` has one subdirectory for the disk of each machine. */
  constructor(directory: string) {
    this.#directory = directory;
    this.#links = join(directory, '.logs');
  }

  /** Copies the logs to the test results. The machines must have stopped. */
  save(): void {
    clearInterval(this.#timer);
    this.#linkNewLogs();
    for (const path of this.#linked) cpSync(join(this.#links, path), join(RESULTS, this.#directory.slice(-6), path));
  }

  #linkNewLogs(): void {
    for (const path of globSync(PATTERNS, { cwd: this.#directory })) {
      if (this.#linked.has(path)) continue;
      mkdirSync(dirname(join(this.#links, path)), { recursive: true });
      try {
        linkSync(join(this.#directory, path), join(this.#links, path));
        this.#linked.add(path);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
    }
  }
}
