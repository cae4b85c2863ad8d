/**
 * What happened, in one list: what people and nodes did, which the replicated audit trail has, and what befell the cluster, such as
 * a backend that went down. The latter each node keeps for itself as it reads the log. So the lists of all nodes are equal as far as
 * they reach back: one that restarts knows what the log behind its snapshot tells, and of older things those that still hold.
 */
import type { ClusterEvent } from '@flotilla/shared';
import { EVENT_KINDS } from '@flotilla/shared/api';
import { eventsKeptCount, eventsSummedCount, quorumMissedMs } from '../limits.ts';
import { auditTarget } from '../secrets/session-names.ts';
import type { AuditRow, Happening, ReadonlyState } from '../state-machine/index.ts';

export type EventKind = (typeof EVENT_KINDS)[number];

type Seen = Omit<Happening, 'kind'> & { readonly kind: EventKind };

const byTime = (a: Seen | ClusterEvent, b: Seen | ClusterEvent): number => a.timeMs - b.timeMs || a.index - b.index;

export class EventList {
  /** Oldest first. */
  #seen: Seen[] = [];
  /** Since when there is no quorum; null: there is one. */
  #missing: { readonly sinceMs: number; isTold: boolean } | null = null;

  follow(happened: readonly Happening[]): void {
    if (happened.length > 0) this.#keep(summed(happened));
  }

  /** A snapshot took the place of the state, and does not tell how it came about: what is not well by it happened sometime. */
  restored(state: ReadonlyState): void {
    const { index } = state.meta;
    const known = new Set(this.#seen.map(({ timeMs, target }) => `${timeMs} ${target}`));
    const found: Happening[] = [];
    for (const [target, { verdict, sinceMs: timeMs, reason }] of state.verdicts.entries()) {
      if (verdict !== 'up' && verdict !== 'unknown')
        found.push({ index, timeMs, kind: 'backend', target, summary: `${verdict}: ${reason}` });
    }
    for (const [target, { alive, aliveSinceMs: timeMs }] of state.members.entries()) {
      if (!alive) found.push({ index, timeMs, kind: 'node', target, summary: 'does not respond' });
    }
    this.#keep(summed(found.filter(({ timeMs, target }) => !known.has(`${timeMs} ${target}`))));
    this.#seen.sort(byTime);
  }

  /** To be called every now and then, with what this node sees. `nowMs` by any clock. */
  look(hasQuorum: boolean, { nodeId, state, nowMs }: { nodeId: string; state: ReadonlyState; nowMs: number }): void {
    const { index, logTimeMs: timeMs } = state.meta;
    const seen = { index, timeMs, kind: 'quorum', target: nodeId } as const;
    if (!hasQuorum) {
      this.#missing ??= { sinceMs: nowMs, isTold: false };
      // Less is an election, or the start of the node.
      if (this.#missing.isTold || index === 0 || nowMs - this.#missing.sinceMs < quorumMissedMs) return;
      this.#missing.isTold = true;
      this.#keep([{ ...seen, summary: 'has no quorum: changes are refused, traffic continues' }]);
    } else {
      if (this.#missing?.isTold === true) {
        const seconds = Math.round((nowMs - this.#missing.sinceMs) / 1_000);
        this.#keep([{ ...seen, summary: `has a quorum again, after ${seconds} s` }]);
      }
      this.#missing = null;
    }
  }

  /** Newest first. */
  read(state: ReadonlyState): ClusterEvent[] {
    const done = [...state.audit.entries()].map(([, row]) => eventOf(state, row));
    const nobody = { author: '', source: '', revision: null, previousRevision: null };
    const seen = this.#seen.map((one) => ({ ...one, ...nobody }));
    return [...done, ...seen].sort((a, b) => byTime(b, a));
  }

  #keep(more: readonly Seen[]): void {
    this.#seen.push(...more);
    if (this.#seen.length > eventsKeptCount) this.#seen.splice(0, this.#seen.length - eventsKeptCount);
  }
}

/** What falls together is one event: a thousand backends that go down at once must not push out why. */
function summed(happened: readonly Happening[]): Happening[] {
  const groups = Map.groupBy(happened, ({ index, kind, target, summary }) =>
    kind === 'backend' ? `${index} ${poolOf(target)} ${wordOf(summary)}` : `${index} ${kind} ${target}`,
  );
  return [...groups.values()].flatMap((group) => {
    const [first] = group;
    if (first === undefined || group.length < eventsSummedCount) return group;
    const names = group.slice(0, eventsSummedCount).map(({ target }) => target.slice(target.indexOf('/') + 1));
    const summary = `${group.length} backends ${wordOf(first.summary)}: ${names.join(', ')} …`;
    return [{ ...first, target: poolOf(first.target), summary }];
  });
}

const poolOf = (target: string): string => target.slice(0, target.indexOf('/'));
const wordOf = (summary: string): string => summary.slice(0, summary.indexOf(':'));

function eventOf(state: ReadonlyState, row: AuditRow): ClusterEvent {
  const { index, timeMs, author, source, target, summary, revision } = row;
  // Of what did not change the configuration, the revision is an earlier one.
  const isConfig = revision === index;
  return {
    index,
    timeMs,
    kind: isConfig ? 'config' : kindOf(row.action),
    target: auditTarget(state, target),
    summary,
    author,
    source,
    revision: isConfig ? revision : null,
    previousRevision: isConfig ? (state.history.get(String(revision))?.previousRevision ?? null) : null,
  };
}

/** By the command; addresses move as a consequence of many. */
function kindOf(action: string): EventKind {
  if (/^(member|fence|features)\./.test(action)) return 'node';
  if (action.startsWith('drain.')) return 'drain';
  if (action.startsWith('pins.')) return 'session';
  if (action.startsWith('discovery.') || action === 'backend.set') return 'discovery';
  return 'steering';
}
