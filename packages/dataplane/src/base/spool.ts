/** Holds a body: its newest bytes in memory, and the others in a file. It can be read while it grows, and read again. */
import type { FileHandle } from 'node:fs/promises';
import { readBytes } from '../wire/throttle.ts';
import type { SpoolDisk } from './spool-disk.ts';

/** A body goes to disk above this size, or above the lower one while all spools of the thread exceed their limit. */
const MEMORY_MAX_BYTES = 65_536;
const MEMORY_UNDER_PRESSURE_MAX_BYTES = 4_096;
const READ_BYTES = 65_536;
const EMPTY = Buffer.alloc(0);

export interface SpoolSink {
  /** Returns false while the sink can take no data. `Spool.pump` continues. */
  isReady(): boolean;
  /** The sink may keep the chunk. */
  data(chunk: Buffer): void;
  /** Called when the sink has all bytes that were appended so far. */
  caughtUp(): void;
  failed(error: unknown): void;
}

export class Spool {
  sizeBytes = 0;
  /** Why nothing more can go to disk. All bytes that were appended remain readable. */
  error: unknown = null;
  readonly #disk: SpoolDisk;
  readonly #share: number;
  readonly #onWritten: () => void;
  #file: Promise<FileHandle> | null = null;
  /** The body consists of `#fileBytes` in the file, then `#writing`, then `#tailBytes` of `#tail`. */
  #fileBytes = 0;
  #writing: Buffer = EMPTY;
  #tail: Buffer = EMPTY;
  #tailBytes = 0;
  #reader: { readonly sink: SpoolSink; offset: number; isBusy: boolean } | null = null;
  #isClosed = false;

  /** `share` is the part of the disk space above which it stops. `onWritten` follows each write, even a failed one. */
  constructor(disk: SpoolDisk, share: number, onWritten: () => void) {
    this.#disk = disk;
    this.#share = share;
    this.#onWritten = onWritten;
  }

  /** True while the source must pause. */
  get isCongested(): boolean {
    const isTight = this.#disk.isMemoryTight;
    return this.error !== null || (this.#writing.length > 0 && (isTight || this.#tailBytes > MEMORY_MAX_BYTES));
  }

  append(buffer: Buffer, start: number, end: number): void {
    if (this.#isClosed) return;
    const bytes = this.#tailBytes + end - start;
    if (bytes > this.#tail.length) {
      // A slice of Node's pool would keep the whole pool alive.
      const grown = Buffer.allocUnsafeSlow(Math.max(bytes, 2 * this.#tail.length));
      this.#tail.copy(grown, 0, 0, this.#tailBytes);
      this.#tail = grown;
    }
    buffer.copy(this.#tail, this.#tailBytes, start, end);
    this.#tailBytes = bytes;
    this.sizeBytes += end - start;
    this.#disk.memoryBytes += end - start;
    this.#spill();
  }

  /** Makes `pump` pass the body to this sink, from its start. */
  readInto(sink: SpoolSink): void {
    this.#reader = { sink, offset: 0, isBusy: false };
  }

  pump(): void {
    const reader = this.#reader;
    if (reader === null || reader.isBusy) return;
    const { sink } = reader;
    const isReady = (): boolean => this.#reader === reader && sink.isReady();
    const pass = (chunk: Buffer): void => {
      reader.offset += chunk.length;
      sink.data(chunk);
    };
    reader.isBusy = true;
    while (reader.offset >= this.#fileBytes && reader.offset < this.sizeBytes && isReady()) {
      const inTail = reader.offset - this.#fileBytes - this.#writing.length;
      pass(inTail < 0 ? this.#writing.subarray(inTail) : this.#tail.subarray(inTail, this.#tailBytes));
    }
    reader.isBusy = reader.offset < this.sizeBytes && isReady();
    if (!reader.isBusy)
      return this.#reader === reader && reader.offset === this.sizeBytes ? sink.caughtUp() : undefined;
    void this.#read(reader.offset).then(
      (chunk) => {
        if (isReady()) pass(chunk);
        reader.isBusy = false;
        this.pump();
      },
      (error: unknown) => (this.#reader === reader ? sink.failed(error) : undefined),
    );
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#reader = null;
    const [disk, file] = [this.#disk, this.#file];
    const reservedBytes = this.#fileBytes + this.#writing.length;
    disk.memoryBytes -= this.sizeBytes - this.#fileBytes;
    // An error of the file was reported by its first write, and its content is no longer needed.
    void file
      ?.then((handle) => disk.run(() => handle.close()))
      .catch(() => undefined)
      .then(() => disk.release(reservedBytes));
  }

  #spill(): void {
    const disk = this.#disk;
    const maxBytes = disk.isMemoryTight ? MEMORY_UNDER_PRESSURE_MAX_BYTES : MEMORY_MAX_BYTES;
    if (this.#tailBytes <= maxBytes || this.#writing.length > 0 || this.error !== null) return;
    if (!disk.reserve(this.#tailBytes, this.#share)) {
      this.error = new Error('the space for buffered bodies is used up; raise the node setting bufferMaxBytes');
      return;
    }
    const chunk = (this.#writing = this.#tail.subarray(0, this.#tailBytes));
    this.#tail = EMPTY;
    this.#tailBytes = 0;
    this.#file ??= disk.run(() => disk.createFile());
    void this.#file
      .then((file) => disk.run(async () => (this.#isClosed ? undefined : file.appendFile(chunk))))
      .then(
        () => this.#written(null),
        (error: unknown) => this.#written(error),
      );
  }

  #written(error: unknown): void {
    if (this.#isClosed) return;
    this.error = error;
    if (error === null) {
      this.#fileBytes += this.#writing.length;
      this.#disk.memoryBytes -= this.#writing.length;
      this.#writing = EMPTY;
      this.#spill();
    }
    this.#onWritten();
  }

  async #read(offset: number): Promise<Buffer> {
    const file = await (this.#file as Promise<FileHandle>);
    return this.#disk.run(async () => {
      const buffer = Buffer.allocUnsafe(Math.min(readBytes(READ_BYTES), this.#fileBytes - offset));
      const { bytesRead } = await file.read(buffer, 0, buffer.length, offset);
      if (bytesRead === 0) throw new Error('the file of a buffered body was truncated');
      return buffer.subarray(0, bytesRead);
    });
  }
}
