/** The latest failures of this node. They are in memory only, and bounded. */
import type { AccessRecord, FailedRequest } from '@flotilla/shared';
import { FAILURES_KEPT_COUNT, FAILURE_TEXT_MAX_CHARS, OTHER_FAILURES_KEPT_COUNT } from './limits.ts';
import { shortened } from './trace-store.ts';

export interface FailureFilter {
  readonly accepts?: ((failure: FailedRequest) => boolean) | undefined;
  readonly requestId?: string;
  readonly client?: string;
  readonly host?: string;
  readonly path?: string;
  readonly pool?: string;
  readonly backend?: string;
  readonly status?: number;
  /** Milliseconds since 1970. A failure at `untilMs` does not match. */
  readonly sinceMs?: number | null;
  readonly untilMs?: number | null;
}

/** Each kind has its own log, so that a flood of one does not replace the others. */
export class FailureLogs {
  readonly requests: FailureLog;
  readonly connections: FailureLog;
  readonly retried: FailureLog;

  constructor(nodeId: string) {
    this.requests = new FailureLog(nodeId);
    this.connections = new FailureLog(nodeId, OTHER_FAILURES_KEPT_COUNT);
    this.retried = new FailureLog(nodeId, OTHER_FAILURES_KEPT_COUNT);
  }

  add(line: AccessRecord): void {
    if (line.retried === true) this.retried.add(line);
    else (line.method === undefined ? this.connections : this.requests).add(line);
  }
}

export class FailureLog {
  readonly #nodeId: string;
  readonly #keptCount: number;
  /** Oldest first. */
  readonly #lines: FailedRequest[] = [];
  /** The log has no requests from before this time, because it had not started or has replaced them. */
  since = new Date().toISOString();

  constructor(nodeId: string, keptCount = FAILURES_KEPT_COUNT) {
    this.#nodeId = nodeId;
    this.#keptCount = keptCount;
  }

  add(line: AccessRecord): void {
    const access = shortened(line, FAILURE_TEXT_MAX_CHARS);
    this.#lines.push({ node: this.#nodeId, time: new Date().toISOString(), access });
    if (this.#lines.length <= this.#keptCount) return;
    this.#lines.shift();
    this.since = this.#lines[0]?.time ?? this.since;
  }

  /** Returns the newest matches first. */
  find(filter: FailureFilter, limit: number): FailedRequest[] {
    const isMatch = (line: FailedRequest): boolean =>
      isInPeriod(line, filter) &&
      matches(line.access as Readonly<Record<string, unknown>>, filter) &&
      filter.accepts?.(line) !== false;
    return this.#lines.toReversed().values().filter(isMatch).take(limit).toArray();
  }
}

function isInPeriod({ time }: FailedRequest, { sinceMs = null, untilMs = null }: FailureFilter): boolean {
  return (sinceMs === null || Date.parse(time) >= sinceMs) && (untilMs === null || Date.parse(time) < untilMs);
}

function matches(access: Readonly<Record<string, unknown>>, filter: FailureFilter): boolean {
  const { requestId, path, host, accepts: _accepts, sinceMs: _sinceMs, untilMs: _untilMs, ...exact } = filter;
  const ids = [access['requestId'], access['clientRequestId'], access['responseRequestId'], access['traceId']];
  if (requestId !== undefined && !ids.includes(requestId)) return false;
  if (path !== undefined && !String(access['target'] ?? '').startsWith(path)) return false;
  if (host !== undefined && !isSameHost(String(access['host'] ?? access['serverName'] ?? ''), host)) return false;
  return Object.entries(exact).every(([field, value]) => access[field] === value);
}

/** Routes name hosts in lower case and without a port, but the log has the Host header as the client sent it. */
function isSameHost(header: string, wanted: string): boolean {
  return [header, header.replace(/:\d*$/, '')].some((host) => host.toLowerCase() === wanted.toLowerCase());
}
