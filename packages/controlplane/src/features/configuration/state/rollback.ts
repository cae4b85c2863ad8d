/**
 * The document that a rollback brings back. What goes on beside the configuration can stay as it is now: certificates are renewed, and
 * backends are drained, whatever else is changed or undone.
 */
import type { Config } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state/state.ts';
import type { ConfigRollback } from './commands.ts';
import { readConfigAt } from './history.ts';
import { keepCurrent, NO_INTENT } from './keep-current.ts';

/** With its private keys; undefined where the revision is not stored. */
export function readRollback(
  state: ReadonlyState,
  { revision, keep = [] }: Pick<ConfigRollback, 'revision' | 'keep'>,
): Config | undefined {
  const document = revision === 0 ? undefined : readConfigAt(state, revision);
  return document && keepCurrent(state, document, { keep, intent: NO_INTENT }).document;
}
