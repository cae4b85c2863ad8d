/**
 * Writes directly to a TLS handle. The handle encrypts immediately, but accepts only one write at a time and reports
 * completion in the next event loop iteration. Data written in between is queued and sent as one batch.
 *
 * A small write that the kernel accepted in full gets no completion callback, because that would cost as much as the
 * write. Its status is checked at the next write instead.
 */
import { chunksOf } from './handle-writes.ts';
import type { DirectWrites, WritesOwner } from './handle-writes.ts';
import type { PendingWrite, StreamHandle, WriteOutcome } from './native.ts';

/** The size of one TLS record. The TLS layer may buffer larger writes without showing them in the handle's queue. */
const UNTRACKED_MAX_BYTES = 16_384;

export class TlsWrites implements DirectWrites {
  readonly #handle: StreamHandle;
  readonly #owner: WritesOwner;
  /** The most recent write. If it is not tracked, it may already have completed. */
  #write: PendingWrite | null = null;
  #writeBytes = 0;
  #isTracked = false;
  #waiting: (string | Uint8Array)[] = [];
  #waitingBytes = 0;
  #whenTaken: (() => void)[] = [];
  #whenSent: (() => void) | null = null;

  constructor(handle: StreamHandle, owner: WritesOwner) {
    this.#handle = handle;
    this.#owner = owner;
  }

  /** Counts a tracked write in full until it completes. */
  get queuedBytes(): number {
    return this.#isTracked ? this.#waitingBytes + this.#writeBytes : 0;
  }

  text(latin1: string): boolean {
    if (this.#isBusy()) return this.#enqueue(latin1);
    return this.#started(this.#handle.writeLatin1String(null, latin1), latin1.length);
  }

  bytes(bytes: Uint8Array, done: (() => void) | null): boolean {
    if (this.#isBusy()) {
      if (done !== null) this.#whenTaken.push(done);
      return this.#enqueue(bytes);
    }
    const isSent = this.#started(this.#handle.writeBuffer(null, bytes), bytes.length);
    // The handle has encrypted or copied the data, so the caller may reuse the buffer.
    done?.();
    return isSent;
  }

  parts(parts: readonly (string | Uint8Array)[], done: (() => void) | null): boolean {
    if (this.#isBusy()) {
      if (done !== null) this.#whenTaken.push(done);
      for (const part of parts) this.#enqueue(part);
      return false;
    }
    const bytes = parts.reduce((sum, part) => sum + part.length, 0);
    const isSent = this.#started(this.#handle.writev(null, chunksOf(parts), false), bytes);
    done?.();
    return isSent;
  }

  /** Calls `callback` once the kernel has accepted all data written so far, or never if the connection is lost. */
  whenSent(callback: () => void): void {
    if (!this.#isBusy()) {
      callback();
      return;
    }
    this.#whenSent = callback;
    this.#track();
  }

  #enqueue(part: string | Uint8Array): boolean {
    this.#waiting.push(part);
    this.#waitingBytes += part.length;
    this.#track();
    return false;
  }

  #isBusy(): boolean {
    return this.#write !== null && (this.#isTracked || this.#write.writeStatus === null);
  }

  #started(outcome: WriteOutcome, bytes: number): boolean {
    if (typeof outcome === 'number') {
      this.#write = null;
      if (outcome !== 0) this.#fail(outcome);
      return outcome === 0;
    }
    this.#write = outcome;
    this.#writeBytes = bytes;
    const { writeStatus } = outcome;
    if (writeStatus !== null && writeStatus < 0) {
      this.#fail(writeStatus);
      return false;
    }
    if (bytes <= UNTRACKED_MAX_BYTES && this.#handle.writeQueueSize === 0) return true;
    this.#track();
    return false;
  }

  #track(): void {
    const write = this.#write;
    if (write === null || this.#isTracked) return;
    this.#isTracked = true;
    write.oncomplete = (status) => this.#completed(status);
    const { writeStatus } = write;
    if (writeStatus !== null) this.#completed(writeStatus);
  }

  #completed(status: number): void {
    this.#write = null;
    this.#isTracked = false;
    if (status < 0) {
      this.#fail(status);
      return;
    }
    if (this.#owner.destroyed) return;
    if (this.#waiting.length > 0) this.#writeWaiting();
    if (this.#isTracked) return;
    this.#owner.emit('drain');
    const callback = this.#whenSent;
    this.#whenSent = null;
    if (callback !== null) this.whenSent(callback);
  }

  #writeWaiting(): void {
    const parts = this.#waiting;
    const taken = this.#whenTaken;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#whenTaken = [];
    this.parts(parts, null);
    for (const done of taken) done();
  }

  #fail(status: number): void {
    if (!this.#owner.destroyed) this.#owner.destroy(new Error(`write failed with code ${status}`));
  }
}
