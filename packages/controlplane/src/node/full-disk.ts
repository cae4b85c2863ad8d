/**
 * What a node does without space on its disk. While some is left it takes part, but leads only where nobody else can: a leader
 * without space refuses every write of the cluster. With none left its store cannot be written. Then it says so, its proxy threads
 * go on with the last configuration, and it takes part again as soon as there is space.
 */
import type { RaftError } from '@flotilla/raft';
import type { Logger } from '@flotilla/shared/runtime';
import { spaceCheckMs, spaceToReturnBytes } from '../limits.ts';
import { freeBytesOf } from '../metrics/free-space.ts';

const MIB = 1_048_576;

export interface FullDiskOptions {
  readonly dataDir: string;
  /** The store can be opened again. */
  readonly onSpace: () => void;
  readonly log: Logger;
}

export class FullDisk {
  readonly #options: FullDiskOptions;
  #timer: NodeJS.Timeout | undefined;
  #text = '';

  constructor(options: FullDiskOptions) {
    this.#options = options;
  }

  /** What it waits for; '' where the store works. */
  get text(): string {
    return this.#text;
  }

  /** The store failed for want of space. */
  wait(error: RaftError): void {
    const { dataDir, log } = this.#options;
    if (this.#text !== '') return;
    this.#text = `the disk is full: this node follows no changes until ${spaceToReturnBytes / MIB} MiB are free in ${dataDir}`;
    log.error({ reason: error.message }, `${this.#text}; traffic continues with the last configuration`);
    this.#timer = setInterval(() => void this.#look(), spaceCheckMs);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #look(): Promise<void> {
    const { dataDir, onSpace, log } = this.#options;
    const freeBytes = await freeBytesOf(dataDir);
    if (freeBytes === null || freeBytes < spaceToReturnBytes) return;
    this.close();
    log.info({ freeBytes }, 'the disk has free space again; opening the store');
    onSpace();
  }
}
