/**
 * Logs rejected connections with a hint for the operator. Logging is rate-limited, since a misconfigured peer retries
 * every second indefinitely.
 */
import type { RaftLogger, RaftMetrics } from '../driver/ports.ts';
import { LOG_REPEAT_MS, NOT_MEMBER_GRACE_MS } from './limits.ts';
import type { RefusalCode } from './options.ts';

const HINTS: Record<RefusalCode, string> = {
  WRONG_CLUSTER: 'it belongs to another cluster; check the cluster name and the address',
  BAD_SECRET:
    'it has another cluster secret; use the same secret on all nodes, and replace it with flotilla rotate secret',
  BAD_CERTIFICATE:
    'its certificate has expired, is from another CA or is for another node; check with `flotilla certs show`',
  VERSION: 'no common protocol version; upgrade all nodes without skipping releases',
  NOT_MEMBER:
    'one node does not list the other as a member; compare with `flotilla members`. A node that was removed says so in its log, with the next step',
  IDENTITY_IN_USE: 'another running process has the same identity: was a data directory copied?',
  WRONG_PEER: 'another replica uses this address: was a data directory lost or an address reused?',
  BUSY: 'it is still starting',
  PROTOCOL: 'it does not use the protocol of this version, or only one of the two nodes uses TLS',
};

const NOT_MEMBER_YET = 'one node does not list the other yet, which is normal while a node starts or joins';

const REMEMBERED_MAX_COUNT = 1_000;
/** Maximum log lines per LOG_REPEAT_MS for all peers together, since unauthenticated clients can claim any name. */
const LINES_MAX_COUNT = 50;

/** The rejections of one peer with one code, without a pause of LOG_REPEAT_MS. */
interface Series {
  readonly firstMs: number;
  lastMs: number;
  loggedMs: number;
}

export class Refusals {
  readonly #logger: RaftLogger;
  readonly #metrics: RaftMetrics;
  readonly #nowMs: () => number;
  readonly #series = new Map<string, Series>();
  #sinceMs = -Infinity;
  #linesCount = 0;

  constructor(logger: RaftLogger, metrics: RaftMetrics, nowMs: () => number) {
    this.#logger = logger;
    this.#metrics = metrics;
    this.#nowMs = nowMs;
  }

  /** Counts and logs a rejection. `direction` is 'in' for an incoming connection and 'out' for a dial. */
  note(code: RefusalCode, direction: 'in' | 'out', fields: { readonly peer: string; readonly detail?: string }): void {
    this.#metrics.connectionRefused?.(code);
    if (code === 'BUSY') return;
    const nowMs = this.#nowMs();
    const series = this.#extendSeries(`${direction} ${code} ${fields.peer}`, nowMs);
    if (nowMs < series.loggedMs + LOG_REPEAT_MS) return;
    if (nowMs >= this.#sinceMs + LOG_REPEAT_MS) {
      this.#sinceMs = nowMs;
      this.#linesCount = 0;
    }
    this.#linesCount += 1;
    if (this.#linesCount > LINES_MAX_COUNT) return;
    series.loggedMs = nowMs;
    const what = direction === 'in' ? 'rejected a connection' : 'cannot use a connection';
    if (code === 'NOT_MEMBER' && nowMs - series.firstMs < NOT_MEMBER_GRACE_MS)
      this.#logger.info({ code, ...fields }, `${what}: ${NOT_MEMBER_YET}`);
    else this.#logger.warn({ code, ...fields }, `${what}: ${HINTS[code]}`);
  }

  #extendSeries(key: string, nowMs: number): Series {
    let series = this.#series.get(key);
    if (series === undefined || nowMs >= series.lastMs + LOG_REPEAT_MS) {
      if (this.#series.size >= REMEMBERED_MAX_COUNT) this.#series.clear();
      series = { firstMs: nowMs, lastMs: nowMs, loggedMs: -Infinity };
      this.#series.set(key, series);
    }
    series.lastMs = nowMs;
    return series;
  }
}

export function isRefusalCode(code: string): code is RefusalCode {
  return Object.hasOwn(HINTS, code);
}
