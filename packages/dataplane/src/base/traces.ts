/**
 * Requests that somebody follows for some minutes, by client, path or id. Each is reported to the control thread, which keeps them
 * for whoever asks. Ends by itself, also without a control thread, and takes no more than so many lines a second.
 */
import type { TraceSpec } from '@flotilla/shared';
import { CidrSet } from '../routing/cidr.ts';
import { PerSecond } from './per-second.ts';

/** Of one trace, by this thread. */
const LINES_PER_SECOND_COUNT = 50;

export interface TracedRequest {
  readonly client: string;
  readonly path: string;
  /** Every id that it goes by. */
  readonly ids: readonly string[];
}

interface Trace {
  readonly spec: TraceSpec;
  readonly clients: CidrSet | null;
  readonly untilMs: number;
  readonly lines: PerSecond;
  skipped: number;
}

export type SendTraced = (trace: string, line: object, skipped: number) => void;

export class Traces {
  readonly #nowMs: () => number;
  readonly #send: SendTraced;
  #traces: readonly Trace[] = [];
  /** Looked at for every request. */
  isActive = false;

  constructor(nowMs: () => number, send: SendTraced) {
    this.#nowMs = nowMs;
    this.#send = send;
  }

  replace(specs: readonly TraceSpec[]): void {
    const nowMs = this.#nowMs();
    this.#traces = specs.map((spec) => ({
      spec,
      clients: spec.client === null ? null : new CidrSet([spec.client]),
      untilMs: nowMs + spec.leftMs,
      lines: new PerSecond(LINES_PER_SECOND_COUNT, this.#nowMs),
      skipped: 0,
    }));
    this.isActive = this.#traces.length > 0;
  }

  /** True where somebody follows it; `line` is made only then. */
  report(request: TracedRequest, line: () => object): boolean {
    const nowMs = this.#nowMs();
    if (this.#traces.some(({ untilMs }) => nowMs >= untilMs)) this.#expire(nowMs);
    let reported = false;
    for (const trace of this.#traces) {
      if (!matches(trace, request)) continue;
      if (!trace.lines.take()) {
        trace.skipped++;
        continue;
      }
      this.#send(trace.spec.id, line(), trace.skipped);
      trace.skipped = 0;
      reported = true;
    }
    return reported;
  }

  #expire(nowMs: number): void {
    this.#traces = this.#traces.filter(({ untilMs }) => nowMs < untilMs);
    this.isActive = this.#traces.length > 0;
  }
}

/** Whatever the trace names must be so. */
function matches({ spec, clients }: Trace, { client, path, ids }: TracedRequest): boolean {
  if (clients !== null && !clients.has(client)) return false;
  if (spec.path !== null && !path.startsWith(spec.path)) return false;
  return spec.requestId === null || ids.includes(spec.requestId);
}
