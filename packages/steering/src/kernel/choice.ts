/** The backend to which the rules send a client, computed as the kernel does: for `explain`. No packet waits for it. */
import { isIPv6 } from 'node:net';
import type { KernelService } from '@flotilla/shared';
import { addressBytes } from '@flotilla/shared/runtime';
import { bucketsOf } from './buckets.ts';
import { BUCKETS_COUNT, HASH_SEED } from './limits.ts';

/** Of Bob Jenkins' lookup3, which nftables calls jhash. */
const START = 0xdeadbeef;
const MIX_ROTATIONS = [4, 6, 8, 16, 19, 4];
const FINAL_ROTATIONS = [14, 11, 25, 16, 4, 14, 24];

/** Null where the client's port counts, too, where the client is of the other family, or where no backend is available. */
export function kernelChoice({ isBySource, isV6, backends }: KernelService, clientIp: string): string | null {
  if (!isBySource || isV6 !== isIPv6(clientIp)) return null;
  // The kernel scales a hash instead of dividing it.
  const place = Math.floor((hashOf(addressBytes(clientIp)) * BUCKETS_COUNT) / 2 ** 32);
  const slot = bucketsOf(backends, null).fresh[place];
  return backends.find((one) => one.slot === slot)?.id ?? null;
}

/** Of one word, or of four. The three words of the state take turns in each step. */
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
