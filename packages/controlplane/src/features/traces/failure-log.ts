/** The latest requests of this node that ended with a status of 500 or more. They are in memory only, and bounded. */
import type { AccessRecord, FailedRequest } from '@flotilla/shared';
import { failuresKeptCount, failureTextMaxChars } from '../../limits.ts';
import { shortened } from './trace-store.ts';
import type { FailureFilter } from './types.ts';

export class FailureLog {
  readonly #nodeId: string;
  /** A ring buffer. */
  readonly #lines: FailedRequest[] = [];
  #count = 0;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  add(line: AccessRecord): void {
    const access = shortened(line, failureTextMaxChars);
    this.#lines[this.#count++ % failuresKeptCount] = { node: this.#nodeId, time: new Date().toISOString(), access };
  }

  /** Returns the newest matches first. */
  find(filter: FailureFilter, limit: number): FailedRequest[] {
    const found: FailedRequest[] = [];
    for (let back = 1; back <= this.#lines.length && found.length < limit; back++) {
      const line = this.#lines[(this.#count - back) % failuresKeptCount] as FailedRequest;
      if (matches(line.access as Readonly<Record<string, unknown>>, filter)) found.push(line);
    }
    return found;
  }
}

function matches(access: Readonly<Record<string, unknown>>, { requestId, path, ...exact }: FailureFilter): boolean {
  const ids = [access['requestId'], access['clientRequestId'], access['traceId']];
  if (requestId !== undefined && !ids.includes(requestId)) return false;
  if (path !== undefined && !String(access['target']).startsWith(path)) return false;
  return Object.entries(exact).every(([field, value]) => access[field] === value);
}
