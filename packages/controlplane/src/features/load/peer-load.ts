/** The counts that the peers have reported, and their sum for each backend. */
import { type LoadMessage, slotOf } from './backend-keys.ts';
import { PEER_TIMEOUT_MS } from './limits.ts';

const NO_KEY = -1;

interface Report {
  /** Has no zeros. Includes unknown keys, because the peer may apply a new configuration first. */
  readonly counts: Map<number, number>;
  receivedMs: number;
  /** Expired counts leave the sums but stay in memory, because the peer's next message has only changes. */
  isSummed: boolean;
}

export class PeerLoad {
  readonly #sums: Int32Array;
  readonly #keys: Int32Array;
  readonly #reports = new Map<string, Report>();

  constructor(sums: Int32Array) {
    this.#sums = sums;
    this.#keys = new Int32Array(sums.length).fill(NO_KEY);
  }

  get isEmpty(): boolean {
    for (const { counts, isSummed } of this.#reports.values()) if (isSummed && counts.size > 0) return false;
    return true;
  }

  addBackend(key: number): void {
    const slot = slotOf(key);
    if (this.#keys[slot] === key) return;
    this.#keys[slot] = key;
    for (const { counts, isSummed } of this.#reports.values()) if (isSummed) this.#add(key, counts.get(key) ?? 0);
  }

  removeBackend(key: number): void {
    this.#keys[slotOf(key)] = NO_KEY;
    this.#sums[slotOf(key)] = 0;
  }

  receive(peer: string, message: LoadMessage, nowMs: number): void {
    const report = this.#reports.getOrInsertComputed(peer, () => ({
      counts: new Map(),
      receivedMs: 0,
      isSummed: true,
    }));
    report.receivedMs = nowMs;
    this.#setSummed(report, true);
    for (let at = 0; at + 1 < message.length; at += 2) {
      const key = message[at] as number;
      const count = message[at + 1] as number;
      this.#add(key, count - (report.counts.get(key) ?? 0));
      if (count === 0) report.counts.delete(key);
      else report.counts.set(key, count);
    }
  }

  removePeer(peer: string): void {
    const report = this.#reports.get(peer);
    if (report !== undefined) this.#setSummed(report, false);
    this.#reports.delete(peer);
  }

  expire(nowMs: number): void {
    for (const report of this.#reports.values())
      if (nowMs - report.receivedMs > PEER_TIMEOUT_MS) this.#setSummed(report, false);
  }

  #setSummed(report: Report, isSummed: boolean): void {
    if (report.isSummed === isSummed) return;
    report.isSummed = isSummed;
    for (const [key, count] of report.counts) this.#add(key, isSummed ? count : -count);
  }

  #add(key: number, count: number): void {
    const slot = slotOf(key);
    if (this.#keys[slot] === key) this.#sums[slot] = (this.#sums[slot] as number) + count;
  }
}
