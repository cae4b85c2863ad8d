/**
 * Detects damage in LevelDB's journal (see its doc/log_format.md). LevelDB silently skips the rest of a block after a
 * bad record. Unless later entries reveal a gap in the log, that looks like a store that never received those writes,
 * and after a crash the witness file is too old to show the difference.
 */
import { closeSync, openSync, readSync } from 'node:fs';

const BLOCK_BYTES = 32_768;
/** A record starts with a masked CRC-32C (4 bytes), its length (2) and its type (1). */
const HEADER_BYTES = 7;
const CRC_MASK = 0xa282ead8;
/** The record types FULL and FIRST. */
const STARTS_OF_BATCH: readonly number[] = [1, 2];
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (0x82f63b78 & -(crc & 1));
  return crc;
});

/**
 * Whether a batch starts after a bad record. Only one synced batch is written at a time, so that record had been
 * durable. A bad record in the last batch is normal after a power failure, and was never acknowledged.
 */
export function hasDamagedBatch(journal: string): boolean {
  let isDamaged = false;
  for (const block of blocksOf(journal)) {
    let at = 0;
    while (!isDamaged && at + HEADER_BYTES <= block.length) {
      if (isIntact(block, at)) at = endOf(block, at);
      else isDamaged = true;
    }
    // The length of a bad record may be wrong too, so the next batch can start at any offset.
    for (; at + HEADER_BYTES <= block.length; at++)
      if (STARTS_OF_BATCH.includes(block.readUInt8(at + 6)) && isIntact(block, at)) return true;
  }
  return false;
}

/** All blocks share one buffer. */
function* blocksOf(file: string): Generator<Buffer> {
  const descriptor = openSync(file, 'r');
  try {
    const block = Buffer.alloc(BLOCK_BYTES);
    for (let size = readSync(descriptor, block); size > 0; size = readSync(descriptor, block))
      yield block.subarray(0, size);
  } finally {
    closeSync(descriptor);
  }
}

function endOf(block: Buffer, record: number): number {
  return record + HEADER_BYTES + block.readUInt16LE(record + 4);
}

function isIntact(block: Buffer, record: number): boolean {
  const end = endOf(block, record);
  if (end > block.length) return false;
  let crc = -1;
  for (let at = record + 6; at < end; at++) crc = (crc >>> 8) ^ (CRC_TABLE[(crc ^ (block[at] ?? 0)) & 0xff] ?? 0);
  crc = ~crc;
  return (((crc >>> 15) | (crc << 17)) + CRC_MASK) >>> 0 === block.readUInt32LE(record);
}
