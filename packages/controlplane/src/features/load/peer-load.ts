/** The counts that the peers have reported, and what the proxy threads add to their own count of each backend. */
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
  readonly #nodeId: string;
  readonly #added: Int32Array;
  readonly #sums: Int32Array;
  readonly #keys: Int32Array;
  readonly #reports = new Map<string, Report>();
  readonly #ownLasting = new Map<number, number>();
  /** The number of nodes that have load, and this node's position among them. */
  #nodesCount = 1;
  #rank = 0;

  constructor(nodeId: string, added: Int32Array) {
    this.#nodeId = nodeId;
    this.#added = added;
    this.#sums = new Int32Array(added.length);
    this.#keys = new Int32Array(added.length).fill(NO_KEY);
  }

  get total(): number {
    return this.#sums.reduce((sum, count) => sum + count, 0);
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
    this.setOwnLasting(key, null);
  }

  /**
   * With a count, this node's long-lived connections are replaced with an equal part of the cluster's. Nodes that cannot
   * see each other's requests must not use the whole sum, or each of them would make up for the same difference.
   */
  setOwnLasting(key: number, count: number | null): void {
    if (count === null) this.#ownLasting.delete(slotOf(key));
    else this.#ownLasting.set(slotOf(key), count);
    this.#publish(slotOf(key));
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
    const busy = [...this.#reports].filter(([, { counts, isSummed }]) => isSummed && counts.size > 0);
    const rank = busy.filter(([peer]) => peer < this.#nodeId).length;
    if (this.#nodesCount === busy.length + 1 && this.#rank === rank) return;
    this.#nodesCount = busy.length + 1;
    this.#rank = rank;
    for (const slot of this.#ownLasting.keys()) this.#publish(slot);
  }

  #setSummed(report: Report, isSummed: boolean): void {
    if (report.isSummed === isSummed) return;
    report.isSummed = isSummed;
    for (const [key, count] of report.counts) this.#add(key, isSummed ? count : -count);
  }

  #add(key: number, count: number): void {
    const slot = slotOf(key);
    if (this.#keys[slot] !== key) return;
    this.#sums[slot] = (this.#sums[slot] as number) + count;
    this.#publish(slot);
  }

  #publish(slot: number): void {
    const sum = this.#sums[slot] as number;
    const own = this.#ownLasting.get(slot);
    // The rank rounds the parts so that they add up to the whole.
    this.#added[slot] = own === undefined ? sum : Math.floor((sum + own + this.#rank) / this.#nodesCount) - own;
  }
}
