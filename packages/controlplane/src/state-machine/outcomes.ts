/**
 * Implements idempotency keys. A command's result is stored for a day of log time and replayed if the command is
 * repeated.
 */
import { LEVEL_OF } from '@flotilla/shared';
import type { Command } from '../state/commands.ts';
import { type Context, refuse } from '../state/context.ts';
import { clusterLevel } from '../state/feature-level.ts';
import { hashHex } from '../state/hash.ts';
import { OUTCOME_TTL_MS, OUTCOMES_MAX_BYTES, OUTCOMES_MAX_COUNT } from '../state/limits.ts';
import type { CommandResult } from '../state/result.ts';
import type { OutcomeRow } from '../state/rows.ts';
import type { ReadonlyState } from '../state/state.ts';

const FORGOTTEN_MESSAGE = 'this request was refused before; repeat it with a new Idempotency-Key to see why';

/** Scopes keys by author, so that a client cannot read another client's result by guessing its key. */
function outcomeKey(author: string, key: string): string {
  return `${author.length}:${author}:${key}`;
}

export const hasOutcome = ({ outcomes }: ReadonlyState, author: string, key: string): boolean =>
  outcomes.has(outcomeKey(author, key));

/** Hashes the command, ignoring its author, source and idempotency key. */
function fingerprint(command: Command): string {
  return hashHex(JSON.stringify({ ...command, author: '', source: '', key: '' }));
}

/**
 * Returns the stored result, a conflict if the key was used for a different command, or null if the key is unused or
 * expired.
 */
export function findOutcome(context: Context, key: string, command: Command): CommandResult | null {
  const { state, timeMs, author } = context;
  const row = state.outcomes.get(outcomeKey(author, key));
  if (row === undefined || timeMs - row.timeMs > OUTCOME_TTL_MS) return null;
  if (row.fingerprint === fingerprint(command)) return { ...row.result, replayed: true };
  return refuse(context, 'CONFLICT', 'this Idempotency-Key was used for another request');
}

function withMessage(row: OutcomeRow, message: string): OutcomeRow {
  return row.result.ok ? row : { ...row, result: { ...row.result, message, details: [] } };
}

export const outcomeWithoutWording = (row: OutcomeRow): OutcomeRow => withMessage(row, '');

export function keepOutcome(context: Context, key: string, command: Command, result: CommandResult): void {
  const { state, timeMs, author, index } = context;
  const at = outcomeKey(author, key);
  // Delete first so that the row moves to the end of the eviction order.
  state.outcomes.delete(at);
  const row = { index, timeMs, fingerprint: fingerprint(command), result };
  const isFull = (): boolean => state.outcomes.bytes > OUTCOMES_MAX_BYTES;
  // Replicas that word results differently disagree on the size, so it may cost a row only its wording.
  const isWordingFree = clusterLevel(state) >= LEVEL_OF.freeWording;
  state.outcomes.set(at, isWordingFree && !result.ok && isFull() ? withMessage(row, FORGOTTEN_MESSAGE) : row);
  while (state.outcomes.size > OUTCOMES_MAX_COUNT || (!isWordingFree && isFull())) state.outcomes.deleteOldest();
}

export function expireOutcomes({ state, timeMs }: Context): void {
  for (;;) {
    const key = state.outcomes.oldestKey();
    if (key === undefined || timeMs - (state.outcomes.get(key)?.timeMs ?? 0) <= OUTCOME_TTL_MS) return;
    state.outcomes.deleteOldest();
  }
}
