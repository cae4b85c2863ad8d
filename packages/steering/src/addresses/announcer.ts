/** Announces virtual addresses by gratuitous ARP or unsolicited neighbor advertisement. */
import type { SystemError } from '@flotilla/native';
import { isV6 } from '../system/ip.ts';
import { type Link, LOOPBACK_INDEX } from '../system/machine.ts';
import { sendFrames } from '../system/packet-socket.ts';
import { gratuitousArp, neighborAdvertisement, nodeFrame } from './frames.ts';
import { ANNOUNCE_EVERY_MS } from './limits.ts';

export function describeFrameError(error: SystemError | null): string | null {
  return error?.code === 'EPERM' ? 'the capability CAP_NET_RAW is missing' : (error?.message ?? null);
}

/** Announces `ip` on a link, even if the machine does not have the address. Returns an error message, or null. */
export function announce(ip: string, { index, mac, isRouter = false }: Link): string | null {
  if (mac === '') return null;
  if (!isV6(ip)) return describeFrameError(sendFrames(index, [gratuitousArp(ip, mac)]));
  // Other nodes learn of the new holder from a separate frame, so that they need not filter all IPv6 traffic.
  return describeFrameError(sendFrames(index, [neighborAdvertisement(ip, mac, isRouter), nodeFrame('claim', ip, mac)]));
}

/** Checks that announcements can be sent, so that a missing capability is reported before the first failover. */
export function checkAnnouncements(): string | null {
  return describeFrameError(sendFrames(LOOPBACK_INDEX, []));
}

/** The times at which one address is announced. */
export class AnnouncementSchedule {
  #dueMs: number[] = [];
  #repeats = false;

  get nextMs(): number {
    return this.#dueMs[0] ?? Infinity;
  }

  /**
   * Schedules announcements after `delaysMs`. With `repeats`, they continue every 30 s for neighbors that missed them.
   */
  start(delaysMs: readonly number[], nowMs: number, repeats: boolean): void {
    this.#dueMs = delaysMs.map((delayMs) => nowMs + delayMs);
    this.#repeats = repeats;
  }

  addOne(nowMs: number): void {
    if (this.#repeats && this.nextMs > nowMs) this.#dueMs.unshift(nowMs);
  }

  /** Returns true if an announcement is due, and counts it as sent. */
  take(nowMs: number): boolean {
    if (this.nextMs > nowMs) return false;
    this.#dueMs.shift();
    if (this.#repeats && this.#dueMs.length === 0) this.#dueMs.push(nowMs + ANNOUNCE_EVERY_MS);
    return true;
  }
}
