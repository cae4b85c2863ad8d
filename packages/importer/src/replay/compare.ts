/** Compares what HAProxy did with a logged request with what the imported configuration would do. */
import { validateConfig } from '@flotilla/shared/schema';
import { ImportError } from '../import-error.ts';
import type { Draft, Listener } from '../translation/draft.ts';
import type { LogEntry } from './log-reader.ts';
import type { RequestPart } from './partial-conditions.ts';
import { type Handling, Predictor } from './predict.ts';

export type HandlingComparison =
  | { readonly type: 'same' }
  | { readonly type: 'different'; readonly before: string; readonly after: string }
  | { readonly type: 'unknown'; readonly missing: RequestPart | 'port' };

interface Candidate {
  readonly listener: Listener;
  readonly predictor: Predictor;
}

const SAME: HandlingComparison = { type: 'same' };
const ALTERNATIVES_MAX_COUNT = 3;
/** HAProxy's rate limits are deny rules, so they respond with one of these. */
const RATE_LIMIT_STATUSES = new Set([403, 429, 500, 503]);

export class Comparison {
  readonly #backends: Draft['origins']['backends'];
  readonly #candidates: ReadonlyMap<string, readonly Candidate[]>;

  constructor(draft: Draft) {
    this.#backends = draft.origins.backends;
    const candidate = (listener: Listener) => ({ listener, predictor: new Predictor(withDefaults(listener)) });
    const frontends = [...draft.origins.frontends];
    this.#candidates = new Map(frontends.map(([name, { listeners }]) => [name, listeners.map(candidate)]));
  }

  compare(entry: LogEntry): HandlingComparison {
    const verdicts = (this.#candidates.get(entry.frontend) ?? [])
      .filter(({ listener }) => mayHaveReceived(listener, entry))
      .map(({ predictor }) => this.#compareWith(predictor, entry));
    const [first] = verdicts;
    if (first === undefined) return { type: 'different', before: this.#describe(entry), after: 'no listener' };
    if (verdicts.every(({ type }) => type === first.type)) return first;
    return verdicts.find(({ type }) => type === 'unknown') ?? { type: 'unknown', missing: 'port' };
  }

  #compareWith(predictor: Predictor, entry: LogEntry): HandlingComparison {
    const others = new Set<string>();
    let [isPossible, missing] = [false, undefined as RequestPart | undefined];
    for (const { handling, dependsOn, isOptional } of predictor.predict(entry.request)) {
      const agrees = this.#agrees(handling, entry);
      if (isOptional === true && agrees && others.size === 0) return SAME;
      if (isOptional === true && !agrees) continue;
      missing ??= dependsOn;
      if (agrees) isPossible = true;
      else if (others.size <= ALTERNATIVES_MAX_COUNT) others.add(describe(handling));
      if (isPossible && others.size > 0 && missing !== undefined) return { type: 'unknown', missing };
    }
    if (isPossible) return SAME;
    const after = [...others].map((text, at) => (at < ALTERNATIVES_MAX_COUNT ? text : 'others')).join(' or ');
    return { type: 'different', before: this.#describe(entry), after };
  }

  #agrees(handling: Handling, { backend, status, isLocal, hasServer }: LogEntry): boolean {
    switch (handling.type) {
      case 'pool':
        return !isLocal && this.#backends.get(backend)?.some(({ name }) => name === handling.pool) === true;
      case 'close':
        return isLocal ? (status ?? 403) >= 400 : !hasServer && status === undefined;
      case 'response':
        if (handling.reason === 'rate-limit') return isLocal && RATE_LIMIT_STATUSES.has(status ?? 429);
        return (isLocal || !hasServer) && (status ?? handling.status) === handling.status;
    }
  }

  #describe({ backend, frontend, status, isLocal, hasServer }: LogEntry): string {
    if (!isLocal && (hasServer || backend !== frontend || this.#backends.has(backend))) return `backend ${backend}`;
    return status === undefined ? 'refused' : `status ${status}`;
  }
}

/** A frontend with several `bind` lines may have become several listeners. */
function mayHaveReceived(listener: Listener, { isTls, port }: LogEntry): boolean {
  if (isTls !== undefined && isTls !== ((listener.tls ?? null) !== null)) return false;
  return port === undefined || (port >= listener.port && port <= (listener.lastPort ?? listener.port));
}

function describe(handling: Handling): string {
  switch (handling.type) {
    case 'pool':
      return `pool ${handling.pool}`;
    case 'close':
      return 'connection closed';
    case 'response':
      return `status ${handling.status}${handling.reason === undefined ? '' : ` (${handling.reason})`}`;
  }
}

/** References are not checked, so that a replay works without the certificate files. */
function withDefaults(listener: Listener) {
  const validated = validateConfig({ listeners: [listener] }, undefined, undefined, { checksRelations: false });
  const config = validated.ok ? validated.config.listeners[0] : undefined;
  if (config !== undefined) return config;
  throw new ImportError('replay', `Listener ${listener.name} is not valid. Import without --replay to see its errors.`);
}
