/**
 * Handles a full disk. A node that is low on space stays in the cluster, but leads only if no other node can, because a
 * leader without space rejects every write. Once the store cannot be written at all, the node reports this and its
 * proxy threads continue with the last configuration. It rejoins as soon as there is free space. A store that ran
 * out of file descriptors, which it shares with the traffic, is handled in the same way.
 */
import { closeSync, openSync } from 'node:fs';
import type { RaftError } from '@flotilla/raft';
import type { Logger } from '@flotilla/shared/runtime';
import { DESCRIPTORS_TO_RETURN_COUNT, SPACE_CHECK_MS, SPACE_TO_RETURN_BYTES } from '../limits.ts';
import { freeBytesOf } from '../metrics/free-space.ts';

const MIB = 1_048_576;

export interface FullDiskOptions {
  readonly dataDir: string;
  /** Called when there is enough space to reopen the store. */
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

  /** Describes what the node is waiting for, or '' if the store is working. */
  get text(): string {
    return this.#text;
  }

  /** Starts polling after the store has failed for lack of space or file descriptors. */
  wait(error: RaftError): void {
    const { dataDir, log } = this.#options;
    if (this.#text !== '') return;
    this.#text = error.noDescriptors
      ? `too many open files: this node applies no changes until ${DESCRIPTORS_TO_RETURN_COUNT} file descriptors are free`
      : `the disk is full: this node applies no changes until ${SPACE_TO_RETURN_BYTES / MIB} MiB are free in ${dataDir}`;
    log.error({ reason: error.message }, `${this.#text}; traffic continues with the last configuration`);
    this.#timer = setInterval(() => void this.#checkSpace(), SPACE_CHECK_MS);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #checkSpace(): Promise<void> {
    const { dataDir, onSpace, log } = this.#options;
    const freeBytes = await freeBytesOf(dataDir);
    if (freeBytes === null || freeBytes < SPACE_TO_RETURN_BYTES || !hasFreeDescriptors(dataDir)) return;
    this.close();
    log.info({ freeBytes }, 'disk space and file descriptors are available; opening the store');
    onSpace();
  }
}

function hasFreeDescriptors(directory: string): boolean {
  const opened: number[] = [];
  try {
    while (opened.length < DESCRIPTORS_TO_RETURN_COUNT) opened.push(openSync(directory, 'r'));
    return true;
  } catch {
    return false;
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
}
