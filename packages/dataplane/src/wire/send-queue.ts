/**
 * Bytes that the kernel has not accepted yet, in pooled blocks. Allocating a buffer for each write would cause constant
 * full garbage collections.
 */

const BLOCK_BYTES = 16_384;
const FREE_MAX_COUNT = 128;
const freeBlocks: Buffer[] = [];

export class SendQueue {
  length = 0;
  readonly #blocks: Buffer[] = [];
  /** The offset of the first queued byte in the first block. */
  #start = 0;

  push(source: Buffer, start: number, end: number): void {
    for (let at = start; at < end; ) {
      const offset = (this.#start + this.length) % BLOCK_BYTES;
      if (offset === 0) this.#blocks.push(freeBlocks.pop() ?? Buffer.allocUnsafeSlow(BLOCK_BYTES));
      const count = source.copy(this.#blocks.at(-1) as Buffer, offset, at, end);
      at += count;
      this.length += count;
    }
  }

  /** Copies as many of the first bytes as fit, and returns their number. */
  peek(target: Buffer): number {
    const length = Math.min(this.length, target.length);
    for (let index = 0, copied = 0; copied < length; index++) {
      const start = index === 0 ? this.#start : 0;
      copied += (this.#blocks[index] as Buffer).copy(target, copied, start, start + length - copied);
    }
    return length;
  }

  /** Removes the first `count` bytes. */
  drop(count: number): void {
    this.length -= count;
    const end = this.#start + count;
    const doneCount = this.length === 0 ? this.#blocks.length : Math.floor(end / BLOCK_BYTES);
    this.#start = this.length === 0 ? 0 : end % BLOCK_BYTES;
    for (const block of this.#blocks.splice(0, doneCount))
      if (freeBlocks.length < FREE_MAX_COUNT) freeBlocks.push(block);
  }
}
