/** Converts changes of the replicated state into watch events, which are the same on every node. */
import type { WatchChange } from '@flotilla/shared';
import { backendKey, type Changes, type ReadonlyState } from '../state-machine/index.ts';
import { drainView, healedView } from './status.ts';

/**
 * The released order of the events of one batch. Session events come first, because few watchers subscribe to them and
 * the last event carries the ID that all nodes understand.
 */
const ORDER = ['session', 'config', 'discovery', 'verdict', 'member', 'steering', 'bgp', 'drain'];

export function watchEvents(state: ReadonlyState, changes: Changes, ofFeatures: readonly WatchChange[]): WatchChange[] {
  return [...changesOf(state, changes), ...ofFeatures].sort((a, b) => ORDER.indexOf(a.type) - ORDER.indexOf(b.type));
}

function* changesOf(state: ReadonlyState, changes: Changes): Generator<WatchChange> {
  if (changes.revision) {
    const row = state.history.get(String(state.meta.revision));
    const { revision } = state.meta;
    const { author = '', summary = '', action = '', timeMs = state.meta.logTimeMs } = row ?? {};
    yield { type: 'config', data: { revision, author, action, summary, timeMs } };
  }
  // A batch that is replayed after a restart can span hours, so each verdict needs the time of its own entry.
  const events = Map.groupBy(changes.events, ({ target }) => target);
  for (const { pool, id, from, to, reason } of changes.verdicts) {
    const key = backendKey(pool, id);
    const own = events.get(key) ?? [];
    // The first success of a new backend has no event.
    const event = own[0]?.summary.startsWith(`${to}:`) === true ? own.shift() : own[0];
    const timeMs = event?.timeMs ?? state.verdicts.get(key)?.sinceMs ?? state.meta.logTimeMs;
    yield { type: 'verdict', data: { pool, backend: id, from, verdict: to, reason, timeMs } };
  }
  for (const id of changes.members) {
    const row = state.members.get(id);
    const data =
      row === undefined
        ? { id, removed: true as const }
        : { id, alive: row.alive, ready: row.ready, reasons: row.reasons, healed: healedView(row) };
    yield { type: 'member', data };
  }
  for (const id of changes.drains) {
    const row = state.drains.get(id);
    yield { type: 'drain', data: row === undefined ? { id, phase: null } : drainView(row, state) };
  }
}
