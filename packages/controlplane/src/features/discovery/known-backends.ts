/**
 * Merges successive DNS answers into a stable set of backends, because servers may rotate through subsets of the
 * addresses or briefly omit one. An address is added as soon as an answer contains it, and removed once it has been
 * missing from several answers for some time. That time is skipped if it may have a new owner. Does no I/O.
 */
import { type DiscoverConfig, REMOVE_AFTER_DEFAULT_MS } from '@flotilla/shared/schema';
import { MISSED_ANSWERS_MIN, ABSENCE_GRACE_MAX_MS, ABSENCE_GRACE_RATIO } from './limits.ts';
import type { Answer, AnswerItem, Unresolved } from './lookup.ts';
import { isReusable } from './reuse.ts';
import type { DiscoveredItem } from './state/commands.ts';

interface Failure {
  /** True if nothing has accepted a connection to the address. */
  readonly isRefused?: boolean;
  /** True if the cluster's checks have found the backend down. */
  readonly isDown?: boolean;
}

interface Known {
  item: DiscoveredItem;
  /** The host names that last had this address, or null if only a previous leader has seen it. */
  targets: readonly string[] | null;
  /** When the address first went missing, or null if the last answer contained it. */
  missingSinceMs: number | null;
  missedCount: number;
}

export class KnownBackends {
  /** Keyed by address, oldest first, so that existing backends are preferred when the limit is reached. */
  readonly #known: Map<string, Known>;
  /**
   * The longest time that an address was missing before it came back. The removal delay grows with it, to suit servers
   * that return subsets.
   */
  #absenceMs = 0;
  /** When an address last came back. */
  #returnedMs = 0;
  /** The latest removals, oldest first. A cache can repeat one subset for longer than the removal delay. */
  readonly #removed = new Map<string, Known>();

  /** The addresses that have failed since an answer last confirmed them. */
  readonly #failed = new Map<string, Failure>();

  /** `present` lists the backends that are already in the replicated state. */
  constructor(present: readonly DiscoveredItem[]) {
    this.#known = new Map(
      present.map((item) => [item.address, { item, targets: null, missingSinceMs: null, missedCount: 0 }]),
    );
  }

  /** Whether a backend is waiting for its removal, which takes further answers. */
  get hasMissing(): boolean {
    return this.#known.values().some(isMissing);
  }

  /** Whether the next answers should follow at once, because they decide about an address that may have a new owner. */
  get hasDoubts(): boolean {
    return (
      this.#absenceMs === 0 &&
      this.#known
        .values()
        .some((known) => isMissing(known) && known.missedCount < MISSED_ANSWERS_MIN && isReusable(known.item.address))
    );
  }

  noteFailed(address: string, failure: Failure): void {
    const { isRefused, isDown } = this.#failed.get(address) ?? {};
    if (this.#known.has(address))
      this.#failed.set(address, {
        isRefused: isRefused === true || failure.isRefused === true,
        isDown: isDown === true || failure.isDown === true,
      });
  }

  /** Takes a failed lookup. The private address of a server that has stopped may have a new owner, so it waits for an answer. */
  dropStopped(): void {
    for (const [address, { isRefused, isDown }] of this.#failed)
      if (isRefused === true && isDown === true && isReusable(address)) {
        this.#known.delete(address);
        this.#failed.delete(address);
      }
  }

  /** Takes an answer that the name has no addresses. A registry that has lost its data gives it too, so the others stay. */
  dropFailed(): void {
    for (const address of this.#failed.keys()) this.#known.delete(address);
    this.#failed.clear();
  }

  /** Applies an answer. Returns the resulting backends and the number of addresses ignored because of `maxBackends`. */
  applyAnswer(
    { items, unresolved }: Pick<Answer, 'items' | 'unresolved'>,
    nowMs: number,
    { removeAfterMs, maxBackends }: Pick<DiscoverConfig, 'removeAfterMs' | 'maxBackends'>,
  ): { readonly items: readonly DiscoveredItem[]; readonly ignoredCount: number } {
    if (nowMs - this.#returnedMs > ABSENCE_GRACE_MAX_MS) this.#absenceMs = 0;
    const answered = byAddress(items);
    const returned = this.#reviewRemoved(answered, nowMs, maxBackends);
    let hasNewAbsence = false;
    for (const [address, known] of this.#known) {
      if (answered.has(address)) {
        if (isMissing(known)) returned.push(known);
        continue;
      }
      // A query that fails later is no reason to keep an address that an answer has already lacked.
      const record = isMissing(known) ? undefined : unresolved.find((each) => mayComeFrom(known, each));
      if (record === undefined) {
        hasNewAbsence ||= !isMissing(known);
        if (this.#isGone(known, nowMs, removeAfterMs)) {
          this.#known.delete(address);
          // A server that has stopped explains the absence, so its return is no sign of subsets.
          if (!this.#failed.has(address)) this.#removed.set(address, known);
        }
      } else if (known.targets !== null) known.item = { address, priority: record.priority, weight: record.weight };
    }
    for (const [address, known] of answered) this.#known.set(address, known);
    // In a subset, an address returns in place of another. A rolling restart can look the same, but ends with all of them.
    if (hasNewAbsence) for (const known of returned) this.#noteReturn(known, nowMs);
    else if (returned.length > 0 && !this.hasMissing) this.#absenceMs = 0;
    this.#limitTo(maxBackends);
    for (const address of this.#failed.keys())
      if (answered.has(address) || !this.#known.has(address)) this.#failed.delete(address);
    const ignored = [...answered.keys()].filter((address) => !this.#known.has(address));
    return { items: this.items, ignoredCount: ignored.length };
  }

  get items(): DiscoveredItem[] {
    return [...this.#known.values()].map(({ item }) => item);
  }

  /**
   * Evicts missing backends first, because all instances of a service may be replaced at once, unless the server appears
   * to return subsets. Then it evicts backups, and the newest among those of one priority.
   */
  #limitTo(maxBackends: number): void {
    const evictsFirst = (known: Known): number => Number(this.#absenceMs === 0 && isMissing(known));
    const ranked = [...this.#known.values()].sort(
      (a, b) => evictsFirst(a) - evictsFirst(b) || a.item.priority - b.item.priority,
    );
    for (const { item } of ranked.slice(maxBackends)) this.#known.delete(item.address);
  }

  /** Returns the removed addresses that are back. An absence too long to adapt to counts as a new use of the address. */
  #reviewRemoved(answered: ReadonlyMap<string, Known>, nowMs: number, maxCount: number): Known[] {
    const returned: Known[] = [];
    for (const [address, known] of this.#removed) {
      const isRecent = (nowMs - (known.missingSinceMs ?? 0)) * ABSENCE_GRACE_RATIO <= ABSENCE_GRACE_MAX_MS;
      if (isRecent && answered.has(address)) returned.push(known);
      if (!isRecent || answered.has(address) || this.#removed.size > maxCount) this.#removed.delete(address);
    }
    return returned;
  }

  #noteReturn({ missingSinceMs }: Known, nowMs: number): void {
    if (missingSinceMs === null) return;
    this.#absenceMs = Math.max(this.#absenceMs, nowMs - missingSinceMs);
    this.#returnedMs = nowMs;
  }

  #isGone(known: Known, nowMs: number, removeAfterMs: number): boolean {
    known.missingSinceMs ??= nowMs;
    known.missedCount++;
    // A delay of 0 means that the user wants every answer to take effect immediately.
    if (removeAfterMs === 0) return true;
    // Whatever passes the next check of such an address may be another service.
    if (this.#failed.has(known.item.address)) return true;
    // Stored configurations have the default too, so only another value is taken as a wish to keep a private address.
    const isDelayed =
      removeAfterMs !== REMOVE_AFTER_DEFAULT_MS || this.#absenceMs > 0 || !isReusable(known.item.address);
    const removalDelayMs = Math.max(
      isDelayed ? removeAfterMs : 0,
      Math.min(this.#absenceMs * ABSENCE_GRACE_RATIO, ABSENCE_GRACE_MAX_MS),
    );
    return known.missedCount >= MISSED_ANSWERS_MIN && nowMs - known.missingSinceMs >= removalDelayMs;
  }
}

const isMissing = ({ missingSinceMs }: Known): boolean => missingSinceMs !== null;

function mayComeFrom({ item: { address }, targets }: Known, { name, port, family }: Unresolved): boolean {
  return (
    (targets?.includes(name) ?? true) && address.endsWith(`:${port}`) && address.startsWith('[') === (family === 'ipv6')
  );
}

/** If several records lead to one address, the most preferred one applies. */
function byAddress(items: readonly AnswerItem[]): Map<string, Known> {
  const found = new Map<string, Known & { targets: string[] }>();
  for (const { target, ...item } of items.toSorted(byPreference))
    found.getOrInsert(item.address, { item, targets: [], missingSinceMs: null, missedCount: 0 }).targets.push(target);
  return found;
}

/** Sorts backups last, then by falling weight and by address, so that every node makes the same choice. */
function byPreference(a: DiscoveredItem, b: DiscoveredItem): number {
  return a.priority - b.priority || b.weight - a.weight || (a.address < b.address ? -1 : 1);
}
