/**
 * A minimal state machine for tests. It records every command in order, uses a running checksum as its digest, and
 * throws if entries are not contiguous.
 */
import { crc32 } from 'node:zlib';
import { EntryKind } from '../core/types.ts';
import type { Entry, SnapshotMeta } from '../core/types.ts';
import type { ApplyResult, StateMachine } from '../driver/ports.ts';

export class RecordingMachine implements StateMachine {
  commands: string[] = [];
  /** Index of the last applied entry of any kind. */
  index = 0;
  stampMs = 0;
  #crc = 0;

  apply(entries: readonly Entry[], shouldYield?: () => boolean): readonly ApplyResult[] {
    const results: ApplyResult[] = [];
    for (const entry of entries) {
      results.push(this.#applyEntry(entry));
      if (shouldYield?.() === true) break;
    }
    return results;
  }

  /** Returns the command's position in `commands`, counting from 1. */
  #applyEntry(entry: Entry): ApplyResult {
    if (entry.index !== this.index + 1) throw new Error(`entry ${entry.index} does not follow ${this.index}`);
    this.index = entry.index;
    this.stampMs = entry.stampMs;
    if (entry.kind !== EntryKind.normal) return undefined;
    this.#crc = crc32(entry.data, this.#crc);
    this.commands.push(Buffer.from(entry.data).toString('utf8'));
    return this.commands.length;
  }

  digest(): string {
    return `${this.#crc.toString(16)}-${this.commands.length}`;
  }

  capture(): { sizeBytes: number; digest: string; chunks: AsyncIterable<Uint8Array> } {
    const bytes = Buffer.from(JSON.stringify(this.commands));
    return { sizeBytes: bytes.length, digest: this.digest(), chunks: pieces(bytes) };
  }

  async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    this.commands = JSON.parse(Buffer.concat(parts).toString('utf8')) as string[];
    this.index = meta.index;
    this.#crc = this.commands.reduce((crc, command) => crc32(command, crc), 0);
  }
}

async function* pieces(bytes: Buffer): AsyncGenerator<Uint8Array> {
  const pieceBytes = 100_000;
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    yield bytes.subarray(at, at + pieceBytes);
    await Promise.resolve();
  }
}
