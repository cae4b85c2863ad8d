/**
 * Merges successive DNS answers into a stable set of backends. An address is added as soon as an answer lists it. One
 * that is omitted leaves at once if it is private and the pool sets no delay. Any other stays until it fails, or until its
 * delay has passed and the listed ones serve. Does no I/O.
 */
import { type DiscoverConfig, REMOVE_AFTER_DEFAULT_MS } from '@flotilla/shared/schema';
import { ABSENCE_GRACE_MAX_MS, ABSENCE_GRACE_RATIO, CUT_ANSWER_MIN_COUNT, TTL_MARGIN_MS } from './limits.ts';
import type { Answer, AnswerItem, Unresolved } from './lookup.ts';
import { isReusable } from './reuse.ts';
import type { DiscoveredItem } from './state/commands.ts';

interface Known {
  item: DiscoveredItem;
  /** The host names that last had this address, or null if only a previous leader has seen it. */
  readonly targets: readonly string[] | null;
  /** When the address first went missing, if the last answer lacked it. */
  missingSinceMs?: number;
  /** How it has failed since an answer last listed it. `down` is the verdict of the cluster's checks. */
  readonly failures: Set<'refused' | 'check' | 'down'>;
  /** When it last refused a connection although it was up. A cache lists it for a while after that. */
  stoppedMs: number;
}

export class KnownBackends {
  /** Keyed by address, oldest first, so that existing backends are preferred when the limit is reached. */
  readonly #known: Map<string, Known>;
  readonly #isUp: (address: string) => boolean;
  /** The longest time that an address of a subset was missing before it came back. The removal delay grows with it. */
  absenceMs: number;
  /** The omitted addresses that outlast their delay, because too few of the listed ones are up. */
  overdueCount = 0;
  /** When an address last came back, or else the time of the first answer. */
  #returnedMs: number | undefined;
  /** True once an answer has been repeated after its TTL. A server that returns subsets would have given another. */
  #isSteady = false;
  /** From when the last answer counts as repeated. */
  #steadyFromMs = 0;
  #lastAddresses: string | undefined;
  /** The latest removals, oldest first. A cache can repeat one subset for longer than the removal delay. */
  readonly #removed = new Map<string, Known>();

  /** `present` and `absenceMs` come from the replicated state. */
  constructor(present: readonly DiscoveredItem[], absenceMs: number, isUp: (address: string) => boolean) {
    this.#known = new Map(present.map((item) => [item.address, newKnown(item, null)]));
    this.absenceMs = absenceMs;
    this.#isUp = isUp;
  }

  /** Whether a backend is waiting for its removal, which takes further answers. */
  get hasMissing(): boolean {
    return this.#known.values().some(isMissing);
  }

  /** Call it without delay, or a server that has recovered meanwhile counts as one that has just stopped. */
  noteRefused(address: string, nowMs: number): void {
    const known = this.#known.get(address);
    known?.failures.add('refused');
    if (known !== undefined && this.#isUp(address)) known.stoppedMs = nowMs;
  }

  noteFailedCheck(address: string, isDown: boolean): void {
    this.#known.get(address)?.failures.add(isDown ? 'down' : 'check');
  }

  /** Takes a failed lookup. The private address of a server that has stopped may have a new owner, so it waits for an answer. */
  dropStopped(): void {
    for (const [address, { failures }] of this.#known)
      if (failures.has('refused') && failures.has('down') && isReusable(address)) this.#known.delete(address);
  }

  /**
   * Takes an answer that the name has no addresses. A registry that has lost its data gives it too, so it may not be
   * certain. Addresses that have a delay then stay while they work.
   */
  dropUnlisted(isCertain: boolean, removeAfterMs: DiscoverConfig['removeAfterMs']): void {
    for (const [address, { failures }] of this.#known)
      if (isCertain || failures.size > 0 || leavesAtOnce(address, removeAfterMs)) this.#known.delete(address);
  }

  /** Applies an answer. Returns the resulting backends, and the number of addresses ignored because of `maxBackends`. */
  applyAnswer(
    { items, unresolved, ttlMs }: Pick<Answer, 'items' | 'unresolved' | 'ttlMs'>,
    nowMs: number,
    { removeAfterMs, maxBackends }: Pick<DiscoverConfig, 'removeAfterMs' | 'maxBackends'>,
  ): { readonly items: readonly DiscoveredItem[]; readonly ignoredCount: number } {
    this.#returnedMs ??= nowMs;
    if (nowMs - this.#returnedMs > ABSENCE_GRACE_MAX_MS) this.absenceMs = 0;
    const answered = byAddress(items);
    if (unresolved.length === 0) this.#reviewSteadiness(answered, ttlMs, nowMs);
    const returned = this.#reviewRemoved(answered, nowMs, maxBackends);
    let hasNewAbsence = false;
    for (const [address, known] of this.#known) {
      const listed = answered.get(address);
      if (listed !== undefined) {
        listed.stoppedMs = known.stoppedMs;
        if (isMissing(known)) returned.push(known);
      } else if (!isMissing(known)) {
        const record = unresolved.find((each) => mayComeFrom(known, each));
        if (record === undefined) known.missingSinceMs = nowMs;
        else if (known.targets !== null) known.item = { address, priority: record.priority, weight: record.weight };
        hasNewAbsence ||= record === undefined;
      }
    }
    for (const [address, known] of answered) this.#known.set(address, known);
    // In a subset, an address returns in place of another. A rolling restart can look the same, but ends with all of them.
    if (hasNewAbsence && returned.length > 0) this.#noteExchange(returned, nowMs);
    else if (returned.length > 0 && !this.hasMissing) this.absenceMs = 0;
    this.#limitTo(maxBackends);
    this.#removeMissing(nowMs, removeAfterMs);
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
    const evictsFirst = (known: Known): number => Number(this.absenceMs === 0 && isMissing(known));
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

  #reviewSteadiness(answered: ReadonlyMap<string, Known>, ttlMs: number, nowMs: number): void {
    const addresses = [...answered.keys()].join();
    if (addresses === this.#lastAddresses) this.#isSteady ||= nowMs > this.#steadyFromMs;
    else this.#steadyFromMs = Math.max(this.#steadyFromMs, nowMs + ttlMs + TTL_MARGIN_MS);
    this.#lastAddresses = addresses;
    // One more server can turn such a name into one with subsets.
    if (answered.size >= CUT_ANSWER_MIN_COUNT) this.#isSteady = false;
  }

  /** After steady answers, an exchange is a rollback, unless another one follows soon. */
  #noteExchange(returned: readonly Known[], nowMs: number): void {
    const absenceMs = Math.ceil(Math.max(...returned.map(({ missingSinceMs = nowMs }) => nowMs - missingSinceMs)));
    if (this.#isSteady && this.absenceMs === 0)
      this.#steadyFromMs = Math.max(this.#steadyFromMs, nowMs + absenceMs * ABSENCE_GRACE_RATIO);
    else this.absenceMs = Math.max(this.absenceMs, absenceMs);
    this.#isSteady = false;
    this.#returnedMs = nowMs;
  }

  #removeMissing(nowMs: number, removeAfterMs: DiscoverConfig['removeAfterMs']): void {
    const hasStopped = ({ stoppedMs }: Known): boolean => nowMs - stoppedMs < REMOVE_AFTER_DEFAULT_MS;
    const listed = [...this.#known.values()].filter((known) => !isMissing(known));
    const serving = listed.filter((known) => this.#isUp(known.item.address) && !hasStopped(known));
    const delayMs = removeAfterMs ?? REMOVE_AFTER_DEFAULT_MS;
    // Pools that were stored before feature level 12 name the default delay, so only another one is the operator's choice.
    const isDefault = delayMs === REMOVE_AFTER_DEFAULT_MS;
    // With all of them required, one dead record would keep every removed server in use.
    const isReplaced = !isDefault || 2 * serving.length >= listed.length;
    const subsetDelayMs = Math.min(this.absenceMs * ABSENCE_GRACE_RATIO, ABSENCE_GRACE_MAX_MS);
    this.overdueCount = 0;
    for (const [address, known] of this.#known) {
      if (known.missingSinceMs === undefined) continue;
      const missingMs = nowMs - known.missingSinceMs;
      const isDelayed = !isDefault || !this.#isSteady || this.absenceMs > 0 || !isReusable(address);
      const isDue = missingMs >= Math.max(delayMs, subsetDelayMs);
      // After a failure, whatever passes the next check may be another service, and a return is no sign of subsets.
      const hasFailed = known.failures.size > 0 || (hasStopped(known) && isReusable(address));
      if (delayMs === 0 || hasFailed || leavesAtOnce(address, removeAfterMs)) this.#known.delete(address);
      else if (isReplaced && (isDue || !isDelayed)) {
        this.#known.delete(address);
        this.#removed.set(address, known);
      } else if (isDue) this.overdueCount++;
    }
  }
}

const isMissing = ({ missingSinceMs }: Known): boolean => missingSinceMs !== undefined;

/** Another service may get a private address, so it has no delay unless the pool sets one. */
const leavesAtOnce = (address: string, removeAfterMs: DiscoverConfig['removeAfterMs']): boolean =>
  removeAfterMs === null && isReusable(address);

function newKnown<T extends Known['targets']>(item: DiscoveredItem, targets: T): Known & { targets: T } {
  return { item, targets, failures: new Set(), stoppedMs: -Infinity };
}

function mayComeFrom({ item: { address }, targets }: Known, { name, port, family }: Unresolved): boolean {
  return (
    (targets?.includes(name) ?? true) && address.endsWith(`:${port}`) && address.startsWith('[') === (family === 'ipv6')
  );
}

/** If several records lead to one address, the most preferred one applies. */
function byAddress(items: readonly AnswerItem[]): Map<string, Known> {
  const found = new Map<string, Known & { targets: string[] }>();
  for (const { target, ...item } of items.toSorted(byPreference))
    found.getOrInsert(item.address, newKnown<string[]>(item, [])).targets.push(target);
  return found;
}

/** Sorts backups last, then by falling weight and by address, so that every node makes the same choice. */
function byPreference(a: DiscoveredItem, b: DiscoveredItem): number {
  return a.priority - b.priority || b.weight - a.weight || (a.address < b.address ? -1 : 1);
}
