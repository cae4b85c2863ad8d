/**
 * Reads sessions from the pin table. The page order is the same on every node and is stable under concurrent changes.
 */
import { encodeDisplayKey, keyText, newPinKey, type StickySession, type StoredPin } from '@flotilla/shared';
import { ownerOf, pinSeconds } from './pinning.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';

const SECOND_MS = 1_000;
const REVISIONS = 4_294_967_296;
/** The key space is divided into this many ranges, which are read and sorted one at a time. */
const RANGES_COUNT = 4_096;
const RANGE_WIDTH = REVISIONS / RANGES_COUNT;
/** Number of ranges to scan before yielding. */
const RANGES_PER_STEP = 32;
const WORD_DIGITS = 8;
const CURSOR = /^[0-9a-f]{48}$/;

/** Looks up a session by its key or by the hashed form of a long key. */
export function readSession(state: ReadonlyState, pool: string, session: string): StickySession | null {
  const key = newPinKey();
  encodeDisplayKey(pool, session, key);
  const pin = state.pins.get(key);
  return pin === null ? null : itemOf(state, pin);
}

export interface SessionQuery {
  readonly pool?: string;
  readonly limit: number;
  /** The position at which the previous page ended, or '' for the first page. */
  readonly cursor: string;
}

export interface SessionPage {
  readonly items: readonly StickySession[];
  /** The cursor for the next page, or null on the last page. */
  readonly cursor: string | null;
}

export function isSessionCursor(text: string): boolean {
  return CURSOR.test(text);
}

/**
 * Reads one page. Yields periodically so that the caller can run other work, but the state must not be replaced in
 * between.
 */
export function* readSessions(state: ReadonlyState, query: SessionQuery): Generator<undefined, SessionPage> {
  const { cursor, limit } = query;
  const items: StickySession[] = [];
  let last = '';
  const start = cursor === '' ? 0 : Math.floor(Number.parseInt(cursor.slice(0, WORD_DIGITS), 16) / RANGE_WIDTH);
  for (let range = start; range < RANGES_COUNT && state.pins.size > 0; range++) {
    for (const { position, item } of readRange(state, range, query.pool)) {
      if (position <= cursor) continue;
      if (items.length === limit) return { items, cursor: last };
      items.push(item);
      last = position;
    }
    if (range % RANGES_PER_STEP === 0) yield;
  }
  return { items, cursor: null };
}

function readRange(state: ReadonlyState, range: number, pool: string | undefined) {
  const rows: { readonly position: string; readonly item: StickySession }[] = [];
  state.pins.range(range * RANGE_WIDTH, (range + 1) * RANGE_WIDTH, (pin, hash) => {
    const item = itemOf(state, pin);
    if (item === null || (pool !== undefined && item.pool !== pool)) return;
    rows.push({ position: [hash, pin.pool, ...pin.words].map(hexWord).join(''), item });
  });
  return rows.sort((a, b) => (a.position < b.position ? -1 : 1));
}

function hexWord(word: number): string {
  return (word >>> 0).toString(16).padStart(WORD_DIGITS, '0');
}

/** Returns null if the pin has expired or its backend was removed. */
function itemOf(readonly: ReadonlyState, pin: StoredPin): StickySession | null {
  const { index, logTimeMs } = readonly.meta;
  const owner = ownerOf(readonly as State, pin.backend, pin.pool);
  if (owner === null || pin.expiresS <= pinSeconds(logTimeMs)) return null;
  return {
    pool: owner.pool,
    key: keyText(pin.words),
    backend: owner.id,
    expiresAt: pin.expiresS * SECOND_MS,
    // The table stores only the low 32 bits of the revision.
    revision: index - ((index - pin.revision) % REVISIONS),
  };
}
