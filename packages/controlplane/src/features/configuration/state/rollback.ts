/**
 * Builds the document that a rollback restores. Certificate renewals and backend drains are independent of other
 * changes, so a rollback can preserve them.
 */
import type { Config } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state/state.ts';
import { keepReservations } from './assignments.ts';
import type { ConfigRollback } from './commands.ts';
import { readConfigAt } from './history.ts';
import { keepCurrent, NO_INTENT } from './keep-current.ts';

/** Returns the document to restore, including private keys, or undefined if the revision is not in the history. */
export function readRollback(
  state: ReadonlyState,
  { revision, keep = [] }: Pick<ConfigRollback, 'revision' | 'keep'>,
): Config | undefined {
  const document = revision === 0 ? undefined : readConfigAt(state, revision);
  return (
    document && keepReservations(state, keepCurrent(state, document, { keep, intent: NO_INTENT }).document, revision)
  );
}
