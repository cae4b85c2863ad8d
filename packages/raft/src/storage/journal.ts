/**
 * Detects damage near the end of LevelDB's journal (see its doc/log_format.md). LevelDB silently skips the rest of a
 * block after a bad record. Earlier in the journal that leaves a gap in the log, but at the end it looks like a store
 * that never received those writes, and after a crash the witness file is too old to show the difference.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

const BLOCK_BYTES = 32_768;
/** A record starts with a masked CRC-32C (4 bytes), its length (2) and its type (1). */
const HEADER_BYTES = 7;
const CRC_MASK = 0xa282ead8;
/** The record types FULL and FIRST. */
const STARTS_OF_BATCH: readonly number[] = [1, 2];

/**
 * Whether a batch starts after a bad record. Only one synced batch is written at a time, so that record had been
 * durable. A bad record in the last batch is normal after a power failure, and was never acknowledged.
 */
export function hasDamagedBatch(journal: string): boolean {
  const tail = readTail(journal);
  let isDamaged = false;
  for (let start = 0; start < tail.length; start += BLOCK_BYTES) {
    const block = tail.subarray(start, start + BLOCK_BYTES);
    for (let at = 0; at + HEADER_BYTES <= block.length; ) {
      const end = at + HEADER_BYTES + block.readUInt16LE(at + 4);
      if (maskedCrc(block.subarray(at + 6, end)) !== block.readUInt32LE(at)) isDamaged = true;
      else if (isDamaged && STARTS_OF_BATCH.includes(block.readUInt8(at + 6))) return true;
      at = end;
    }
  }
  return false;
}

/** Reads the last two blocks, because the last one may hold only the end of a batch. */
function readTail(file: string): Buffer {
  const descriptor = openSync(file, 'r');
  try {
    const position = Math.max(0, Math.ceil(fstatSync(descriptor).size / BLOCK_BYTES) - 2) * BLOCK_BYTES;
    const tail = Buffer.alloc(2 * BLOCK_BYTES);
    return tail.subarray(0, readSync(descriptor, tail, { position }));
  } finally {
    closeSync(descriptor);
  }
}

function maskedCrc(bytes: Uint8Array): number {
  let crc = -1;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (0x82f63b78 & -(crc & 1));
  }
  crc = ~crc;
  return (((crc >>> 15) | (crc << 17)) + CRC_MASK) >>> 0;
}
