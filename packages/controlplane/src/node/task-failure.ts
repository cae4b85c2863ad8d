/** Decides which errors of leader tasks and node tasks are bugs. */
import { isBug, logFailure, type Logger, reportBug } from '@flotilla/shared/runtime';

/**
 * Tasks wait only for the replicated log, whose errors have a code, like those of system calls. An error without a code
 * is therefore a bug here, whatever its type.
 */
export function isTaskBug(error: unknown): boolean {
  return isBug(error) || (error as { code?: unknown }).code === undefined;
}

export function logTaskFailure(log: Logger, error: unknown, text: string): void {
  if (isTaskBug(error)) reportBug(log, error, text);
  else logFailure(log, error, text);
}
