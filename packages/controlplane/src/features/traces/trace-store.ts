/**
 * Stores this node's traces: the filters for the proxy threads, and the requests that they reported. The store is in
 * memory and keeps only the newest lines of a few traces.
 */
import {
  type AccessRecord,
  FlotillaError,
  type ProxyToControl,
  type Trace,
  type TracedRequest,
  type TraceSpec,
} from '@flotilla/shared';
import type { Publisher } from '../../publish/publisher.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { Holdings } from '../apps/index.ts';
import { APP_TRACES_MAX_COUNT, TRACE_LINES_MAX_COUNT, TRACES_MAX_COUNT, TRACE_TEXT_MAX_CHARS } from './limits.ts';

export interface TraceTerms extends Pick<Trace, 'id' | 'client' | 'path' | 'requestId' | 'apps'> {
  readonly seconds: number;
}

interface StoredTrace {
  readonly terms: TraceTerms;
  untilMs: number;
  lines: TracedRequest[];
  count: number;
  skipped: number;
  /** For a trace of apps: their hosts, and the revision that this was read from. */
  own?: { readonly holdings: Holdings; readonly revision: number };
}

export class TraceStore {
  readonly #nodeId: string;
  readonly #publisher: Publisher;
  readonly #state: () => ReadonlyState;
  /** Ordered oldest first. */
  readonly #traces = new Map<string, StoredTrace>();

  constructor(nodeId: string, publisher: Publisher, state: () => ReadonlyState) {
    this.#state = state;
    this.#nodeId = nodeId;
    this.#publisher = publisher;
    publisher.followTraces({ specs: () => this.#specs(), onTraced: (message) => this.#traced(message) });
  }

  start(terms: TraceTerms): Trace {
    this.#traces.delete(terms.id);
    if (terms.apps !== undefined) this.#makeRoomForApps(terms.apps);
    if (this.#traces.size >= TRACES_MAX_COUNT) {
      const over = [...this.#traces.values()].find((trace) => !isActive(trace));
      if (over === undefined)
        throw new FlotillaError('CONFLICT', `${this.#nodeId} already has ${TRACES_MAX_COUNT} active traces`, {
          hint: `End one of them: flotilla trace ${[...this.#traces.keys()][0]} --end`,
        });
      this.#traces.delete(over.terms.id);
    }
    const trace = { terms, untilMs: Date.now() + terms.seconds * 1000, lines: [], count: 0, skipped: 0 };
    // This throws while the node has no state.
    this.#holdingsOf(trace);
    this.#traces.set(terms.id, trace);
    this.#publisher.tracesChanged();
    return view(trace);
  }

  end(id: string): Trace {
    const trace = this.#get(id);
    trace.untilMs = Math.min(trace.untilMs, Date.now());
    this.#publisher.tracesChanged();
    return view(trace);
  }

  list(): readonly Trace[] {
    return [...this.#traces.values()].map(view);
  }

  /** Throws NOT_FOUND. `after` is the number of the last line that the caller has. */
  read(id: string, after: number): Trace & { readonly items: readonly TracedRequest[] } {
    const trace = this.#get(id);
    return { ...view(trace), items: trace.lines.filter(({ number }) => number > after) };
  }

  /** The teams together must leave room for an operator, and one team must leave room for another. */
  #makeRoomForApps(apps: string): void {
    const active = [...this.#traces.values()].filter((trace) => isActive(trace) && trace.terms.apps !== undefined);
    const same = active.find(({ terms }) => terms.apps === apps);
    if (same !== undefined)
      throw new FlotillaError('CONFLICT', 'these apps already have an active trace', {
        hint: `Follow it, or end it: flotilla trace ${same.terms.id} --end`,
      });
    if (active.length >= APP_TRACES_MAX_COUNT)
      throw new FlotillaError(
        'CONFLICT',
        `${APP_TRACES_MAX_COUNT} traces of apps are active; try again when one has ended`,
      );
  }

  #holdingsOf(trace: StoredTrace): Holdings | undefined {
    const { apps } = trace.terms;
    if (apps === undefined) return undefined;
    const state = this.#state();
    const { revision } = state.meta;
    if (trace.own?.revision !== revision)
      trace.own = { holdings: new Holdings(state, { apps: apps.split(',') }), revision };
    return trace.own.holdings;
  }

  #get(id: string): StoredTrace {
    const trace = this.#traces.get(id);
    if (trace !== undefined) return trace;
    throw new FlotillaError('NOT_FOUND', `${this.#nodeId} has no trace ${id}`, {
      hint: 'Traces are kept in memory: they are lost when a node restarts, and new ones replace old ones.',
    });
  }

  #specs(): TraceSpec[] {
    return [...this.#traces.values()].filter(isActive).map((trace) => {
      const { id, client, path, requestId } = trace.terms;
      const hosts = this.#holdingsOf(trace)?.namesOf('host');
      return { id, client, path, requestId, ...(hosts && { hosts }), leftMs: trace.untilMs - Date.now() };
    });
  }

  #traced({ trace: id, line, skipped }: Extract<ProxyToControl, { readonly type: 'traced' }>): void {
    const trace = this.#traces.get(id);
    // A proxy thread knows only the hosts, and a name below a wildcard may belong to another site.
    if (trace === undefined || this.#holdingsOf(trace)?.hasRequest(line) === false) return;
    trace.count++;
    trace.skipped += skipped;
    const kept = { node: this.#nodeId, number: trace.count, time: new Date().toISOString(), access: shortened(line) };
    trace.lines.push(kept);
    if (trace.lines.length > TRACE_LINES_MAX_COUNT) trace.lines.shift();
  }
}

const isActive = ({ untilMs }: StoredTrace): boolean => untilMs > Date.now();

function view(trace: StoredTrace): Trace {
  const { terms, untilMs, count, skipped } = trace;
  const { seconds: _seconds, ...filters } = terms;
  const until = new Date(untilMs).toISOString();
  return { ...filters, active: isActive(trace), until, count, skipped };
}

/** Truncates long strings in a record, since clients control the length of fields such as the target. */
export function shortened(line: AccessRecord, maxChars = TRACE_TEXT_MAX_CHARS): AccessRecord {
  const cut = (value: unknown): unknown =>
    typeof value === 'string' && value.length > maxChars ? `${value.slice(0, maxChars)}…` : value;
  return Object.fromEntries(Object.entries(line).map(([name, value]) => [name, cut(value)])) as AccessRecord;
}
