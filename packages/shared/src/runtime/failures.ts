/**
 * Logs the errors of background work that is retried. A lost quorum or an unreachable peer is routine there, but a bug
 * fails on every attempt, and would disable that work without a trace if it were treated alike.
 */
import { errorText } from '../errors.ts';

/** Work is retried several times a second, so the same bug is logged only once in this time. */
const REPEAT_AFTER_MS = 60_000;
const LINES_MAX_COUNT = 20;
/** SyntaxError is not listed, because JSON.parse throws it for a damaged response. */
const BUG_NAMES = new Set(['TypeError', 'RangeError', 'ReferenceError', 'AssertionError', 'InvariantError']);

type FailureLogger = Record<'debug' | 'error', (fields: object, message: string) => void>;

/** For each logger, when each recent bug was logged. */
const recentBugs = new WeakMap<object, Map<string, number>>();
let count = 0;

/** The number of bugs that this thread has reported, including the repetitions that were not logged. */
export function bugCount(): number {
  return count;
}

/** Whether only a programming error explains `error`. Not for the errors of `fetch`, which are all TypeErrors. */
export function isBug(error: unknown): boolean {
  return !(error instanceof Error) || BUG_NAMES.has(error.name);
}

/** Counts a bug, and logs it as an error with its stack. `text` says what could not be done. */
export function reportBug(log: FailureLogger, error: unknown, text: string, fields: object = {}): void {
  count += 1;
  const nowMs = performance.now();
  const recent = recentBugs.getOrInsertComputed(log, () => new Map());
  for (const [key, loggedMs] of recent) if (nowMs - loggedMs >= REPEAT_AFTER_MS) recent.delete(key);
  const key = `${text}: ${errorText(error)}`;
  if (recent.has(key) || recent.size >= LINES_MAX_COUNT) return;
  recent.set(key, nowMs);
  log.error({ ...fields, err: error }, `unexpected error: ${text}; please report this as a bug`);
}

/** Reports `error` if it is a bug, and otherwise logs it at the debug level. */
export function logFailure(log: FailureLogger, error: unknown, text: string, fields: object = {}): void {
  if (isBug(error)) reportBug(log, error, text, fields);
  else log.debug({ ...fields, reason: errorText(error) }, text);
}
