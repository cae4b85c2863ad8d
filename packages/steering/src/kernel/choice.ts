/** Predicts for `explain` which backend the kernel rules choose for a client. It is not part of the packet path. */
import { isIPv6 } from 'node:net';
import { addressBytes, type KernelService } from '@flotilla/shared';
import { bucketsOf } from './buckets.ts';
import { BUCKETS_COUNT, HASH_SEED } from './limits.ts';

/** Constants of Bob Jenkins' lookup3 hash, which nftables calls jhash. */
const START = 0xdeadbeef;
const MIX_ROTATIONS = [4, 6, 8, 16, 19, 4];
const FINAL_ROTATIONS = [14, 11, 25, 16, 4, 14, 24];

/**
 * Returns the backend ID. Null if the hash includes the client's port, the address family differs,
 * or no backend is available.
 */
export function kernelChoice({ isBySource, isV6, backends }: KernelService, clientIp: string): string | null {
  if (!isBySource || isV6 !== isIPv6(clientIp)) return null;
  // The kernel scales the hash to the range instead of taking a remainder.
  const bucket = Math.floor((hashOf(addressBytes(clientIp)) * BUCKETS_COUNT) / 2 ** 32);
  const slot = bucketsOf(backends, null).fresh[bucket];
  return backends.find((backend) => backend.slot === slot)?.id ?? null;
}

/** Computes jhash of a 4-byte or 16-byte address. The three state words rotate roles in each step. */
function hashOf(address: Buffer): number {
  const start = START + address.length + HASH_SEED;
  let [a, b, c] = [start, start, start];
  if (address.length > 4) {
    [a, b, c] = [a + address.readInt32LE(0), b + address.readInt32LE(4), c + address.readInt32LE(8)];
    for (const bits of MIX_ROTATIONS) [a, b, c] = [b, (c + b) | 0, (a - c) ^ rotated(c, bits)];
  }
  a += address.readInt32LE(address.length - 4);
  for (const bits of FINAL_ROTATIONS) [a, b, c] = [b, ((c ^ b) - rotated(b, bits)) | 0, a];
  return b >>> 0;
}

function rotated(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}
