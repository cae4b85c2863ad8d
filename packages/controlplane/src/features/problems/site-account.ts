/**
 * Applies the rules to the traffic of one site, and keeps each problem until what has failed is seen to work. It remembers
 * at most ten minutes of traffic, and only from the first failure on. Pure: the time is a parameter.
 */
import { ANY_REQUEST, type FailureReason, familiesOf, sortOf } from '@flotilla/shared';
import {
  CALM_MINUTES,
  lacksBackend,
  RATIOS,
  ratioOf,
  reasonOf,
  type Rule,
  type RuleName,
  RULES,
} from './site-rules.ts';
import { addTally, emptyTally, SLICE_MS, type Tally } from './tally.ts';

/** Failures must last for this long, and stay away for as long. */
const LASTING_MS = 3 * SLICE_MS;
/** The traffic that is judged. On a quiet site, it goes further back until it has enough requests. */
const WINDOW = { spanMs: 30_000, requestsCount: 40 };
export const KEPT_MS = 600_000;
/** A page may have been removed, and then never works again. */
const FORGOTTEN_MS = 86_400_000;
/** This many different kinds show that their family works: all pages of a site, or else a directory or the clients. */
const SHOWN_BY_COUNT = { site: 3, other: 2 };

export interface Failing {
  readonly sinceMs: number;
  /** When the rule last held. */
  readonly foundMs: number;
  /** The failures of a quiet site are far apart, so several of them must be overdue before the problem ends. */
  readonly holdMs: number;
  readonly awaits: readonly string[];
  /** What has worked since `foundMs`. */
  readonly worked: Set<string>;
  /** Null if another leader has found the problem. */
  readonly seen: Seen | null;
}

export interface Seen extends Pick<Tally, 'causeIds' | 'nodes'> {
  readonly reason: FailureReason;
  /** The highest share of failed requests. */
  readonly ratio: number;
  /** True if the cache has hidden some of the failures. */
  readonly isHidden: boolean;
}

interface Slice {
  readonly endMs: number;
  readonly tally: Tally;
}

const RULE_NAMES = Object.keys(RULES) as RuleName[];

export class SiteAccount {
  readonly #failing = new Map<RuleName, Failing>();
  #open = emptyTally();
  /** The newest comes first. Slices without requests are omitted. */
  #slices: Slice[] = [];

  get worst(): { readonly rule: RuleName; readonly failing: Failing } | undefined {
    return RULE_NAMES.flatMap((rule) => {
      const failing = this.#failing.get(rule);
      return failing === undefined ? [] : { rule, failing };
    })[0];
  }

  get awaits(): string[] {
    return [...new Set(this.#failing.values().flatMap(({ awaits }) => [...awaits, ANY_REQUEST]))];
  }

  /** True if nothing that is left could contribute to a problem. */
  get isCalm(): boolean {
    return this.#failing.size === 0 && this.#slices.every(({ tally }) => tally.failures.length === 0);
  }

  add(tally: Tally): void {
    addTally(this.#open, tally);
  }

  /** Continues a problem that another leader has found. */
  resume(rule: RuleName, known: Pick<Failing, 'sinceMs' | 'foundMs' | 'awaits'>): void {
    this.#failing.getOrInsert(rule, { ...known, holdMs: 0, worked: new Set(), seen: null });
  }

  /** Must be called every `SLICE_MS`. */
  closeSlice(endMs: number): void {
    const tally = this.#open;
    this.#open = emptyTally();
    const isEmpty = tally.requests + tally.failures.length === 0;
    this.#slices = windowOf(isEmpty ? this.#slices : [{ endMs, tally }, ...this.#slices], endMs);
    for (const rule of RULE_NAMES) {
      const known = this.#failing.get(rule);
      for (const kind of tally.worked) known?.worked.add(kind);
      const found = isEmpty ? null : find(RULES[rule], this.#slices, known);
      if (found !== null) this.#failing.set(rule, found);
      else if (known !== undefined && hasEnded(known, endMs)) this.#failing.delete(rule);
    }
  }
}

function windowOf(slices: readonly Slice[], nowMs: number): Slice[] {
  let newerCount = 0;
  return slices.filter(({ endMs, tally }) => {
    const isNeeded = nowMs - endMs < (newerCount < WINDOW.requestsCount ? KEPT_MS : WINDOW.spanMs);
    newerCount += Math.max(1, tally.requests);
    return isNeeded;
  });
}

/** Tries each period that begins and ends with failures, so that earlier successes do not hide a new outage. */
function find(rule: Rule, slices: readonly Slice[], known: Failing | undefined): Failing | null {
  const sum = emptyTally();
  const foundMs = slices[0]?.endMs ?? 0;
  let found: Failing | null = null;
  let badCount = 0;
  for (const { endMs, tally } of slices) {
    addTally(sum, tally);
    const own = rule.select(tally);
    const isBad = lacksBackend(own) || ratioOf(own, tally) >= RATIOS.some / 2;
    if (isBad) badCount++;
    if (badCount === 0) return null;
    const spanMs = foundMs - endMs + SLICE_MS;
    const rows = rule.select(sum);
    if (!isBad || spanMs < LASTING_MS || !rule.holds(rows, sum, spanMs / SLICE_MS)) continue;
    const ratio = Math.max(ratioOf(rows, sum), known?.seen?.ratio ?? 0);
    const isHidden = rows.some((row) => row.isHidden);
    found = {
      sinceMs: known?.sinceMs ?? endMs - SLICE_MS,
      foundMs,
      holdMs: (LASTING_MS * spanMs) / (badCount * SLICE_MS),
      awaits: joinAwaits(known, rule.awaits(rows, sum)),
      worked: new Set(),
      seen: { reason: reasonOf(rows), ratio, isHidden, causeIds: [...sum.causeIds], nodes: sum.nodes.toSorted() },
    };
  }
  return found;
}

/** What has failed stays awaited until it works, so a restart of the backend does not make up for a broken page. */
function joinAwaits(known: Failing | undefined, found: readonly string[]): string[] {
  const isFirm = known !== undefined && !known.awaits.includes(CALM_MINUTES);
  const kept = isFirm ? unshown(known) : [];
  const sorts = new Set(kept.map(sortOf));
  const added = found.filter((kind) => (kind === CALM_MINUTES ? kept.length === 0 : !sorts.has(sortOf(kind))));
  return [...kept, ...added].sort();
}

/** Returns the awaited kinds, except those of each sort of which one has worked. */
function unshown({ awaits, worked }: Failing): string[] {
  const families = [...worked].flatMap(familiesOf);
  const isShown = (kind: string): boolean =>
    worked.has(kind) ||
    families.filter((name) => name === kind).length >= SHOWN_BY_COUNT[kind.includes(' **') ? 'site' : 'other'];
  const shown = new Set(awaits.filter(isShown).map(sortOf));
  return awaits.filter((kind) => kind !== CALM_MINUTES && !shown.has(sortOf(kind)));
}

function hasEnded(failing: Failing, nowMs: number): boolean {
  const { foundMs, holdMs, awaits, worked } = failing;
  const calmMs = nowMs - foundMs;
  const isForgotten = worked.has(ANY_REQUEST) && calmMs >= (awaits.includes(CALM_MINUTES) ? KEPT_MS : FORGOTTEN_MS);
  // A certificate needs no visitor to be judged, so its problem is never forgotten.
  return calmMs >= holdMs && unshown(failing).every((kind) => isForgotten && sortOf(kind) !== 'certificate');
}
