/**
 * Records every entry that any replica has applied, by index. It also records the committed memberships, which define
 * the quorum for each entry.
 */
import { decodeConfEntry, EMPTY_CONF, EntryKind } from '@flotilla/raft';
import type { ConfState, Entry } from '@flotilla/raft';

export interface CommittedConf {
  /** The index of the entry at which the membership takes effect. */
  readonly index: number;
  readonly conf: ConfState;
}

export class Committed {
  /** Highest index applied anywhere. */
  highest = 0;
  readonly #terms = new Map<number, number>();
  readonly #chains = new Map<number, string>();
  readonly #committedByTerm = new Map<number, number>();
  readonly #confs: CommittedConf[];

  constructor(initial: ConfState) {
    this.#confs = [{ index: 0, conf: initial }];
  }

  termAt(index: number): number | undefined {
    return this.#terms.get(index);
  }

  chainAt(index: number): string | undefined {
    return this.#chains.get(index);
  }

  /** Returns an upper bound for the term in which an entry was committed. */
  committedBy(index: number): number {
    return this.#committedByTerm.get(index) ?? Infinity;
  }

  /** Records an entry when it is first applied. `replicaTerm` is the term of the replica that applied it. */
  add(entry: Entry, chain: string, replicaTerm: number): void {
    this.#committedByTerm.set(entry.index, replicaTerm);
    this.#terms.set(entry.index, entry.term);
    this.#chains.set(entry.index, chain);
    this.highest = Math.max(this.highest, entry.index);
    if (entry.kind !== EntryKind.conf) return;
    const conf = decodeConfEntry(entry.data)?.conf ?? EMPTY_CONF;
    this.#confs.push({ index: entry.index, conf });
  }

  get newestConf(): ConfState {
    return this.#confs.at(-1)?.conf ?? EMPTY_CONF;
  }

  get confs(): readonly CommittedConf[] {
    return this.#confs;
  }

  confAt(index: number): ConfState {
    return this.#confs.findLast((known) => known.index <= index)?.conf ?? EMPTY_CONF;
  }

  /**
   * Returns the memberships under which an entry may have been committed. A change takes effect when it is applied, so
   * a leader may commit the next few entries under the previous membership.
   */
  confsFor(index: number): ConfState[] {
    const at = this.#confs.findLastIndex((known) => known.index < index);
    return this.#confs.slice(Math.max(0, at - 1), at + 1).map(({ conf }) => conf);
  }
}

function hasMajority(ids: readonly string[], holds: (id: string) => boolean): boolean {
  return ids.length === 0 || ids.filter(holds).length * 2 > ids.length;
}

export function hasQuorum(conf: ConfState, holds: (id: string) => boolean): boolean {
  return hasMajority(conf.voters, holds) && hasMajority(conf.votersOutgoing, holds);
}

/**
 * Whether a membership change is safe: it adds or removes at most one voter, or enters or leaves a joint configuration.
 */
export function followsSafely(before: ConfState, after: ConfState): boolean {
  const same = (a: readonly string[], b: readonly string[]): boolean => a.join() === b.join();
  if (before.votersOutgoing.length > 0) return after.votersOutgoing.length === 0 && same(before.voters, after.voters);
  if (after.votersOutgoing.length > 0) return same(after.votersOutgoing, before.voters);
  const removed = before.voters.filter((id) => !after.voters.includes(id)).length;
  const added = after.voters.filter((id) => !before.voters.includes(id)).length;
  return removed + added <= 1;
}
