/**
 * This node's record of the past week. Each topic has a file with its own limit, so that flapping backends cannot push
 * out a lost quorum.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ApiResponse, DATA_FILES, errorText, isAboutTraffic, type JournalEntry } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { type Contents, JournalFile, KEPT_MS, lastMsOf } from './journal-file.ts';

/** From the most important to the least. */
export const TOPICS = ['cluster', 'pools', 'backends', 'checks'] as const;
type Topic = (typeof TOPICS)[number];

const EXPIRY_INTERVAL_MS = 6 * 3_600_000;
/** A disk that hangs must delay neither a query nor a shutdown for long. */
const DISK_WAIT_MS = 2_000;

export type JournalPart = Pick<ApiResponse<'GET /v1/journal'>, 'items' | 'coverage'>;

export function topicOf({ kind, code }: JournalEntry): Topic {
  if (/^(backend|local)-/.test(code)) return kind === 'problem' ? 'backends' : 'checks';
  return code.startsWith('pool-') || isAboutTraffic(code) ? 'pools' : 'cluster';
}

export class Journal {
  readonly #files: ReadonlyMap<Topic, JournalFile>;
  /** Disk operations run one at a time, so that a hanging disk occupies only one thread of the pool. */
  #queue: Promise<unknown> = Promise.resolve();
  #isFlushQueued = false;
  #loading: Promise<Contents[]> | null = null;
  #expiredMs = -Infinity;
  #hasWarned = false;

  constructor(dataDir: string, log: Pick<Logger, 'warn'>) {
    const onError = (error: unknown): void => {
      if (!this.#hasWarned) log.warn({ reason: errorText(error) }, 'cannot use the journal; past events may be lost');
      this.#hasWarned = true;
    };
    const fileOf = (topic: Topic) => new JournalFile(join(dataDir, DATA_FILES.journal, `${topic}.jsonl`), onError);
    this.#files = new Map(TOPICS.map((topic) => [topic, fileOf(topic)]));
  }

  /** Returns at once, and writes in the background. */
  add(entry: JournalEntry): void {
    this.#files.get(topicOf(entry))?.add(entry);
    this.#flush();
  }

  /** Deletes old entries a few times a day. All other calls cost nothing. */
  expire(nowMs: number): void {
    if (Math.abs(nowMs - this.#expiredMs) < EXPIRY_INTERVAL_MS) return;
    this.#expiredMs = nowMs;
    void this.#forEachFile((file) => file.shorten(nowMs));
    this.#flush();
  }

  /** Resolves when all entries have been written, or the disk has failed to take them. */
  async settle(): Promise<void> {
    this.#flush();
    await withinDiskWait(this.#queue);
  }

  async read(nowMs: number): Promise<JournalPart> {
    this.#loading ??= this.#forEachFile((file) => file.load(nowMs)).finally(() => (this.#loading = null));
    const contents =
      (await withinDiskWait(this.#loading)) ??
      [...this.#files.values()].map((file) => ({ ...file.unwritten, droppedUntilMs: nowMs }));
    const entries = contents.flatMap((file) => file.entries);
    // Recording began with the first start of the node, unless that entry has been dropped.
    const firstStart = entries.find(({ code }) => code === 'node-started');
    const beganMs = contents[0]?.droppedUntilMs ? 0 : firstStart === undefined ? nowMs : Date.parse(firstStart.time);
    return {
      items: entries.filter((entry) => lastMsOf(entry) >= nowMs - KEPT_MS),
      coverage: TOPICS.map((topic, at) => {
        const sinceMs = Math.max(nowMs - KEPT_MS, beganMs, contents[at]?.droppedUntilMs ?? 0);
        return { topic, since: new Date(Math.min(sinceMs, nowMs)).toISOString() };
      }),
    };
  }

  #flush(): void {
    if (this.#isFlushQueued) return;
    this.#isFlushQueued = true;
    this.#queue = this.#queue.then(() => (this.#isFlushQueued = false));
    void this.#forEachFile((file) => file.flush(Date.now()));
  }

  #forEachFile<T>(use: (file: JournalFile) => Promise<T>): Promise<T[]> {
    const done = this.#queue.then(() => Array.fromAsync(this.#files.values(), use));
    this.#queue = done.then(() => undefined);
    return done;
  }
}

const withinDiskWait = <T>(work: Promise<T>): Promise<T | null> =>
  Promise.race([work, sleep(DISK_WAIT_MS, null, { ref: false })]);
