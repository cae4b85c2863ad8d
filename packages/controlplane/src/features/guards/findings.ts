/** Reports changes that a guard has undone, could not undo, or will undo. */
import { type Finding, findingOf } from '../../node/finding.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import type { GuardRow } from './state/tables.ts';

/** A successful undo needs no repair, so it must not keep a check failing until the next change. */
const UNDONE_SHOWN_MS = 3_600_000;

export function guardFindings({ guards, history, meta }: ReadonlyState): Finding[] {
  // Nobody may have waited for the verdict, so it is reported until the configuration changes again.
  const changedMs = history.get(String(meta.revision))?.timeMs ?? 0;
  const rows = [...guards.entries()];
  return [
    ...rows.flatMap(([revision, row]) => ((row.endedAt ?? 0) < changedMs ? [] : undo(revision, row, meta.logTimeMs))),
    ...rows.flatMap(([revision, row]) => confirmation(revision, row, meta.logTimeMs)),
  ];
}

function undo(revision: string, row: GuardRow, logTimeMs: number): Finding[] {
  const { status, cause, endedAt, evidence, reopened } = row;
  const next = `flotilla guards ${revision}`;
  const fields = { code: 'change-undone', subject: revision, sinceLogMs: endedAt ?? 0, next } as const;
  if (status === 'undo-failed')
    return findingOf([`revision ${revision} could not be undone: ${evidence.at(-1)}`], {
      ...fields,
      severity: 'critical',
      effect: 'The harmful change is still in force.',
    });
  if (reopened)
    return findingOf([`the undo of revision ${revision} may have given access back: ${reopened.join(', ')}`], {
      ...fields,
      effect: 'Clients that the change had locked out may get in again.',
    });
  if (status !== 'undone' || cause === 'aborted' || logTimeMs - fields.sinceLogMs > UNDONE_SHOWN_MS) return [];
  return [{ ...fields, summary: `Revision ${revision} by ${row.author} was undone: ${evidence[0] ?? cause}` }];
}

function confirmation(revision: string, { confirmUntilMs, startedAt }: GuardRow, logTimeMs: number): Finding[] {
  if (confirmUntilMs === null) return [];
  const seconds = Math.max(0, Math.round((confirmUntilMs - logTimeMs) / 1_000));
  const next = `flotilla confirm ${revision}`;
  const warning = `revision ${revision} will be undone in ${seconds} s unless you run: ${next}`;
  const summary = `Revision ${revision} will be undone unless it is confirmed`;
  return [{ code: 'change-unconfirmed', subject: revision, summary, next, sinceLogMs: startedAt, warnings: [warning] }];
}
