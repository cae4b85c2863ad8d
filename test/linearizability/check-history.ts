/**
 * Checks a history for linearizability in bounded time. Indeterminate changes make the search exponential, so the first
 * pass uses a reduced history. It omits those that were never observed, which may never have happened, and ends the
 * others when they were first observed. The full history is checked only if that pass fails.
 */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkHistory, drawTimeline } from '@flotilla/simulator';
import type { Model, Operation, Linearizability } from '@flotilla/simulator';
import type { History } from './clients.ts';
import type { DocumentInput, DocumentOutput, DocumentState } from './document-model.ts';

/** Limits the search to a few seconds and a few hundred MB. */
const LIMITS = { maxSteps: 400_000 };

type DocumentOperation = Operation<DocumentInput, DocumentOutput>;

export interface HistoryCheck {
  readonly verdict: Linearizability;
  readonly operations: number;
  readonly unknown: number;
  /**
   * The path of an HTML page that shows the operations that cannot be ordered, or '' if the history is linearizable.
   */
  readonly timeline: string;
}

export function checkDocumentHistory(
  model: Model<DocumentState, DocumentInput, DocumentOutput>,
  history: History,
): HistoryCheck {
  const unknown = history.filter((operation) => operation.output === null).length;
  const facts = { operations: history.length, unknown };
  const likely = checkHistory(model, withoutUnseen(history), LIMITS);
  if (likely.verdict === 'linearizable') return { verdict: 'linearizable', ...facts, timeline: '' };
  const result = checkHistory(model, history, LIMITS);
  const [document] = result.keys;
  if (result.verdict === 'linearizable' || document === undefined) {
    return { verdict: 'linearizable', ...facts, timeline: '' };
  }
  const file = join(mkdtempSync(join(tmpdir(), 'flotilla-history-')), 'timeline.html');
  // The reduced history is easier to read, and omits only changes that were never observed.
  writeFileSync(file, drawTimeline(model, likely.keys[0] ?? document));
  writeFileSync(file.replace('timeline.html', 'history.json'), JSON.stringify(history));
  return { verdict: result.verdict, ...facts, timeline: file };
}

/**
 * Keeps all determinate operations, and those indeterminate changes that were observed, with the time by which they
 * must have happened.
 */
function withoutUnseen(history: History): History {
  const known = history.filter((operation) => operation.output !== null);
  const seen = history
    .filter((operation) => operation.output === null)
    .flatMap((operation): DocumentOperation[] => {
      const { input, calledAt } = operation;
      if (input.op !== 'write' && input.op !== 'compare-and-set') return [];
      const later = known.filter((other) => other.returnedAt >= calledAt && other.input.key === input.key);
      // Another change to the same value explains every observation of it.
      if (later.some((other) => other.input.op !== 'read' && valueOf(other) === input.value)) return [];
      const observedAt = later.filter((other) => seenBy(other) === input.value).map((other) => other.returnedAt);
      return observedAt.length === 0 ? [] : [{ ...operation, returnedAt: Math.min(...observedAt) }];
    });
  return [...known, ...seen].toSorted((a, b) => a.calledAt - b.calledAt);
}

/** The value after the operation, or null if it failed or is indeterminate. */
function valueOf({ input, output }: DocumentOperation): number | null {
  if (output === null || 'mismatch' in output) return null;
  return 'value' in output ? output.value : 'value' in input ? input.value : null;
}

/** The value that the operation observed, or null if it observed none. */
function seenBy({ input, output }: DocumentOperation): number | null {
  if (output === null || !('value' in output)) return null;
  return input.op === 'add' ? output.value - 1 : output.value;
}
