/** Sends failures to the access log and to `flotilla failures`, at a limited rate. */
import { type AccessRecord, type OutcomeName, OUTCOMES } from '@flotilla/shared';
import type { DataplaneContext } from '../../base/context.ts';
import { PerSecond } from '../../base/per-second.ts';
import { ERRORS_LOGGED_PER_SECOND_COUNT, FAILURES_REPORTED_PER_SECOND_COUNT } from '../../limits.ts';

/** The limits for one kind of failure. Each kind has its own, so that a flood of one does not hide the others. */
export class FailureReports {
  readonly #context: DataplaneContext;
  readonly #reports: PerSecond;
  /** Complete error responses are also in the backend's log, and must not displace what only the proxy knows. */
  readonly #responseLines: PerSecond;
  readonly #otherLines: PerSecond;

  constructor(context: DataplaneContext) {
    const nowMs = (): number => context.timers.nowMs;
    this.#context = context;
    this.#reports = new PerSecond(FAILURES_REPORTED_PER_SECOND_COUNT, nowMs);
    this.#responseLines = new PerSecond(ERRORS_LOGGED_PER_SECOND_COUNT, nowMs);
    this.#otherLines = new PerSecond(ERRORS_LOGGED_PER_SECOND_COUNT, nowMs);
  }

  /** Logs a failure that the listener has not sampled. */
  log(outcome: OutcomeName, line: () => AccessRecord): void {
    const limit = OUTCOMES[outcome].phase === 'done' ? this.#responseLines : this.#otherLines;
    if (limit.take()) this.#context.accessLog(line());
  }

  report(line: () => AccessRecord): void {
    if (this.#reports.take()) this.#context.reportFailure(line());
  }
}
