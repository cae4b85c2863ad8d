/** The context passed to command handlers, and helpers that build their results. */
import type { ErrorCode, ErrorDetail } from '@flotilla/shared';
import type { ChangeSet } from './change-set.ts';
import type { CommandOk, CommandRefused } from './result.ts';
import type { Origin } from './rows.ts';
import type { State } from './state.ts';

export interface Context extends Origin {
  readonly state: State;
  readonly changes: ChangeSet;
}

export function ok(context: Context, changed: boolean, created?: boolean): CommandOk {
  const { index, state } = context;
  const result = { ok: true, index, revision: state.meta.revision, changed } as const;
  return created === undefined ? result : { ...result, created };
}

export function refuse(
  context: Pick<Context, 'index' | 'state'>,
  code: ErrorCode,
  message: string,
  details: readonly ErrorDetail[] = [],
): CommandRefused {
  return { ok: false, index: context.index, revision: context.state.meta.revision, code, message, details };
}
