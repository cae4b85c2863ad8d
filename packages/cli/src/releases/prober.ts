/** Lets a node run the check of a backend, or load a page from it. */
import type { BackendProbe, PoolConfig, ProbeOutcome } from '@flotilla/shared';
import { type ApiClient, ApiError, OldNodeError } from '../client/index.ts';
import { FAILOVER } from '../limits.ts';
import { GRADES, type Page, type PageResult, resultOf } from './pages.ts';

/** A page that is slow with both releases must not count as one without a response. */
const PAGE_TIMEOUT_MS = 15_000;
/** Longer than the probes of an app take, even if the node passes them on to another. */
const APP_PROBES_TIMEOUT_MS = 20_000;
const PAGES_AT_ONCE_COUNT = 4;
/** The backend may be gone, a witness connects to no backend, and an operator may request only some pages. */
const REFUSALS = new Set(['NOT_FOUND', 'CONFLICT', 'FORBIDDEN']);

interface Target {
  readonly pool: string;
  readonly id: string;
}

export class Prober {
  readonly #client: ApiClient;
  /** Why the last probe that was refused has no result. */
  refusal = '';

  constructor(client: ApiClient) {
    this.#client = client;
  }

  /** Returns null if no node runs the check. */
  check(backend: Target, { health }: PoolConfig): Promise<BackendProbe | null> {
    return this.#probe(backend, {}, health.timeoutMs);
  }

  /** Returns null if no node requests the page. */
  async page(backend: Target, { scheme, host, path }: Page): Promise<PageResult | null> {
    const body = { scheme, path, follow: true, timeoutMs: PAGE_TIMEOUT_MS, ...(host !== null && { host }) };
    const probe = await this.#probe(backend, body, PAGE_TIMEOUT_MS);
    if (probe === null) return null;
    const result = resultOf(probe);
    const destination = destinationOf(probe);
    if (destination === undefined || result.grades.status !== GRADES.good) return result;
    // Some sites send each visitor to a page with a new random name.
    const again = await this.#probe(backend, body, PAGE_TIMEOUT_MS);
    const isSteady = again !== null && destinationOf(again) === destination;
    return isSteady ? { ...result, grades: { ...result.grades, destination } } : result;
  }

  /** Sends the backend the probes of the apps whose routes lead to its pool, or to the one that it `replaces`. */
  async appProbes({ pool, id }: Target, replaces?: string): Promise<readonly ProbeOutcome[]> {
    const call = { params: { pool, name: id }, body: { replaces }, repeatAfterMs: APP_PROBES_TIMEOUT_MS };
    try {
      return (await this.#client.call('POST /v1/pools/:pool/backends/:name/app-probes', call)).body.items;
    } catch (error) {
      // The backend is gone, or the node is too old for any app to have probes.
      if (error instanceof OldNodeError || (error instanceof ApiError && REFUSALS.has(error.code))) return [];
      throw error;
    }
  }

  async #probe({ pool, id }: Target, body: object, timeoutMs: number): Promise<BackendProbe | null> {
    const repeatAfterMs = timeoutMs + FAILOVER.repeatAfterMs;
    const call = { params: { pool, name: id }, body, repeatAfterMs };
    try {
      return (await this.#client.call('POST /v1/pools/:pool/backends/:name/probe', call)).body;
    } catch (error) {
      // The route's limits on hosts and paths are stricter than those of the configuration.
      if (!(error instanceof ApiError) || !(REFUSALS.has(error.code) || error.status === 400)) throw error;
      this.refusal = error.message;
      return null;
    }
  }
}

/** Numbers and commit hashes are left out, because a path may contain the version of the release. */
const destinationOf = ({ followed }: BackendProbe): string | undefined =>
  followed?.movedTo?.replace(/[a-f]*\d[\da-f]*|\/$/g, '') ?? undefined;

export async function inChunks<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < items.length; at += PAGES_AT_ONCE_COUNT)
    await Promise.all(items.slice(at, at + PAGES_AT_ONCE_COUNT).map(work));
}
