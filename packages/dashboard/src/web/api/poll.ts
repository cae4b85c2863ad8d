/**
 * Keeps API responses up to date while a component shows them. Components that poll the same URL share one request.
 * Slow endpoints are polled less often, so that each takes at most a tenth of the node's time.
 */
import type { ApiResponse, Endpoint } from '@flotilla/shared/api';
import { signal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { ApiError, fetchText, type OptionsOf, parseJson, pathOf, type Target, type TextResponse } from './client.ts';

const DEFAULT_INTERVAL_MS = 2000;
/** The interval of a hidden tab, of which only the title is visible. */
const HIDDEN_INTERVAL_MS = 10_000;
const RETRY_INTERVAL_MS = 1000;
const REST_RATIO = 10;
/** Slow responses, for example while the node applies a large change, must not freeze the page for minutes. */
const REST_MAX_MS = 15_000;
/** An unused response stays cached this long, so that going back to a page shows it at once. */
const CACHE_MS = 30_000;

export interface Polled<T> {
  /** The last successful response. It keeps its identity until its content changes. */
  readonly data: T | undefined;
  /** The error of the last attempt, or null if it succeeded. */
  readonly error: ApiError | null;
}

const NOTHING: Polled<never> = { data: undefined, error: null };

/** Set if the node rejects the token. Polling then stops, because repeated failures get the client's address blocked. */
export const rejection = signal<ApiError | null>(null);

const pollers = new Map<string, Poller>();

class Poller {
  readonly result = signal<Polled<unknown>>(NOTHING);
  readonly #path: string;
  /** The interval that each subscriber needs. */
  readonly #subscribers = new Set<{ readonly everyMs: number }>();
  #last: TextResponse | null = null;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isBusy = false;
  #isOutdated = false;
  #lastDurationMs = 0;

  constructor(path: string) {
    this.#path = path;
  }

  subscribe(everyMs: number): () => void {
    const subscriber = { everyMs };
    const isFastest = [...this.#subscribers].every((other) => other.everyMs > everyMs);
    this.#subscribers.add(subscriber);
    pollers.set(this.#path, this);
    if (isFastest) this.refresh();
    return () => {
      this.#subscribers.delete(subscriber);
      if (this.#subscribers.size === 0) this.#schedule(() => pollers.delete(this.#path), CACHE_MS);
    };
  }

  refresh(): void {
    if (this.#subscribers.size === 0 || rejection.peek() !== null) return;
    // A response that is already on its way may predate the change that caused this refresh.
    if (this.#isBusy) this.#isOutdated = true;
    else void this.#poll();
  }

  #schedule(run: () => void, delayMs: number): void {
    clearTimeout(this.#timer);
    if (Number.isFinite(delayMs)) this.#timer = setTimeout(run, delayMs);
  }

  async #poll(): Promise<void> {
    clearTimeout(this.#timer);
    this.#isBusy = true;
    this.#isOutdated = false;
    const startMs = performance.now();
    const next = await this.#load();
    // Only two slow responses in a row slow down the polling. A single stall is often the start of an incident.
    const durationMs = performance.now() - startMs;
    const restMs = Math.min(Math.min(durationMs, this.#lastDurationMs) * REST_RATIO, REST_MAX_MS);
    this.#lastDurationMs = next.error === null ? durationMs : 0;
    this.#isBusy = false;
    const { data, error } = this.result.peek();
    if (next.data !== data || next.error?.message !== error?.message) this.result.value = next;
    // A 429 without the code comes from the rate limit of a reverse proxy, and is unrelated to the token.
    if (next.error?.status === 401 || next.error?.code === 'TOO_MANY') rejection.value = next.error;
    if (this.#subscribers.size === 0) return;
    if (this.#isOutdated) return this.refresh();
    const wantedMs = Math.min(...[...this.#subscribers].map(({ everyMs }) => everyMs));
    const delayMs = next.error === null ? Math.max(wantedMs, restMs) : RETRY_INTERVAL_MS;
    this.#schedule(() => this.refresh(), Math.max(delayMs, document.hidden ? HIDDEN_INTERVAL_MS : 0));
  }

  async #load(): Promise<Polled<unknown>> {
    const { data } = this.result.peek();
    const etag = this.#last?.etag ?? null;
    try {
      const response = await fetchText(this.#path, { headers: etag === null ? {} : { 'if-none-match': etag } });
      if (response.status === 304 || response.text === this.#last?.text) return { data, error: null };
      const parsed = parseJson(response);
      this.#last = response;
      return { data: parsed, error: null };
    } catch (error) {
      return { data, error: error instanceof ApiError ? error : new ApiError(0, { message: String(error) }) };
    }
  }
}

/** Polls everything now, for example after a change. */
export function refreshAll(): void {
  for (const poller of pollers.values()) poller.refresh();
}

/** Forgets all responses, so that nothing that was loaded with one token is shown for another. */
export function resetPolling(): void {
  pollers.clear();
  rejection.value = null;
}

document.addEventListener('visibilitychange', () => {
  if (!document.hidden) refreshAll();
});

interface PollOptions extends Target {
  /** With `Infinity`, the data is loaded once, and again after each change made on this page. */
  readonly everyMs?: number;
  /** If false, nothing is requested. */
  readonly enabled?: boolean;
  /** After the URL changes, returns the data of the previous URL until the new data has loaded. */
  readonly keepPrevious?: boolean;
}

export function usePoll<E extends Endpoint & `GET ${string}`>(
  endpoint: E,
  ...[options]: OptionsOf<E, PollOptions>
): Polled<ApiResponse<E>> {
  const { everyMs = DEFAULT_INTERVAL_MS, enabled = true, keepPrevious = false }: PollOptions = options ?? {};
  const path = pathOf(endpoint, options);
  const poller = enabled ? (pollers.get(path) ?? new Poller(path)) : null;
  if (poller !== null) pollers.set(path, poller);
  useEffect(() => poller?.subscribe(everyMs), [poller, everyMs]);
  const { data, error } = poller?.result.value ?? NOTHING;
  const shown = useRef(data);
  if (data !== undefined || !keepPrevious) shown.current = data;
  return { data: shown.current as ApiResponse<E> | undefined, error };
}
