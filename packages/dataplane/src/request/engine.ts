/** State shared by all HTTP connections of a proxy thread: cached fields, request IDs and filters. */
import { randomBytes } from 'node:crypto';
import { SeenHeaderNames } from '@flotilla/shared';
import { FILTERS } from '../filters/index.ts';
import { Affinity } from '../affinity/affinity.ts';
import type { DataplaneContext } from '../base/context.ts';
import { PerSecond } from '../base/per-second.ts';
import { SpoolDisk } from '../base/spool-disk.ts';
import { ResponseCache } from '../cache/response-cache.ts';
import { FilterInstances } from '../filter/instances.ts';
import { ERRORS_LOGGED_PER_SECOND_COUNT } from '../limits.ts';
import { type Field, fieldOf, retained } from '../message/field.ts';
import { FailureReports } from './reporting/failure-reports.ts';
import { sendSubrequest } from './subrequest.ts';

const SECOND_MS = 1000;
/** The last three digits of a request ID come from a table, which is cheaper than formatting a number. */
const ID_LOW_COUNT = 4_096;
const ID_LOW = Array.from({ length: ID_LOW_COUNT }, (_, low) => low.toString(16).padStart(3, '0'));

const viaField = (version: string, name: string): Field => retained(fieldOf('Via', `${version} ${name}`));

export class HttpEngine {
  readonly context: DataplaneContext;
  readonly affinity: Affinity;
  readonly filters: FilterInstances;
  readonly spoolDisk: SpoolDisk;
  /** Null while the node has no memory for a response cache. */
  cache: ResponseCache | null = null;
  /** The name from which the Via fields below were built. */
  #viaName = '';
  via10 = viaField('1.0', '');
  via11 = viaField('1.1', '');
  via2 = viaField('2', '');
  /** A random prefix per thread, which makes request IDs unique together with the counter. */
  readonly #idPrefix = randomBytes(8).toString('hex');
  #idCount = 0;
  /** The current request ID without its last three digits. */
  #idHigh = '';
  #date = fieldOf('Date', '');
  #dateUntilMs = 0;
  /** Limits the warnings about failed requests. A few per second are enough during an outage. */
  readonly errorLines: PerSecond;
  readonly failedRequests: FailureReports;
  readonly failedStreams: FailureReports;
  readonly retriedAttempts: FailureReports;
  /** The dropped headers that this thread has reported. */
  readonly underscoreHeaders = new SeenHeaderNames();
  /** Request bodies that outlast their responses. A drain waits for them, even if their clients have left. */
  uploadsCount = 0;
  /** Set by tests. In production, an exception would end all other requests of the thread too. */
  throwsOnBugs = false;

  constructor(context: DataplaneContext) {
    this.context = context;
    this.spoolDisk = context.spoolDisk ?? new SpoolDisk();
    const clock = { nowMs: () => context.timers.nowMs, logNowMs: () => context.table().logNowMs() };
    this.affinity = new Affinity(clock, context.pins);
    this.filters = new FilterInstances(context, FILTERS, (pool, request) => sendSubrequest(context, pool, request));
    this.errorLines = new PerSecond(ERRORS_LOGGED_PER_SECOND_COUNT, clock.nowMs);
    this.failedRequests = new FailureReports(context);
    this.failedStreams = new FailureReports(context);
    this.retriedAttempts = new FailureReports(context);
  }

  useCache(memory: SharedArrayBuffer | null): void {
    this.cache?.close();
    this.cache = memory === null ? null : new ResponseCache(memory, this.context.memory);
  }

  get viaName(): string {
    return this.#viaName;
  }

  refreshViaName(): void {
    const name = this.context.viaName();
    if (name === this.#viaName) return;
    this.#viaName = name;
    this.via10 = viaField('1.0', name);
    this.via11 = viaField('1.1', name);
    this.via2 = viaField('2', name);
  }

  reportBug(message: string): void {
    const error = new Error(message);
    if (this.throwsOnBugs) throw error;
    if (this.errorLines.take()) this.context.log.warn({ err: error }, 'an internal check failed; report this as a bug');
  }

  nextRequestId(): string {
    const count = this.#idCount++;
    const low = count % ID_LOW_COUNT;
    if (low === 0)
      this.#idHigh = [this.#idPrefix, ((count - low) / ID_LOW_COUNT).toString(16).padStart(5, '0')].join('');
    return this.#idHigh + (ID_LOW[low] as string);
  }

  /** Returns the Date field, which is cached for the current second. */
  dateField(): Field {
    const { nowMs } = this.context.timers;
    if (nowMs >= this.#dateUntilMs) {
      const wall = Date.now();
      this.#dateUntilMs = nowMs + SECOND_MS - (wall % SECOND_MS);
      this.#date = retained(fieldOf('Date', new Date(wall).toUTCString()));
    }
    return this.#date;
  }
}

const engines = new WeakMap<DataplaneContext, HttpEngine>();

/** Returns the engine of a context, creating it on first use. There is one per proxy thread. */
export function engineOf(context: DataplaneContext): HttpEngine {
  let engine = engines.get(context);
  if (engine === undefined) {
    engine = new HttpEngine(context);
    engines.set(context, engine);
  }
  return engine;
}
