/** Lets a node run the check of a backend, or request a page from it. */
import type { BackendProbe, PoolConfig } from '@flotilla/shared';
import { type ApiClient, ApiError } from '../../../client/index.ts';
import { FAILOVER } from '../../../limits.ts';
import { type Page, type PageResult, pageText, REDIRECT_LOOP, redirectOf, resultOf } from './pages.ts';
import type { Backend } from './servers.ts';

const PAGE_TIMEOUT_MS = 5_000;
const REDIRECTS_MAX_COUNT = 8;
/** An older node lacks the route, a witness connects to no backend, and an operator may request only some pages. */
const REFUSALS = new Set(['NOT_FOUND', 'CONFLICT', 'FORBIDDEN']);

export class Prober {
  readonly #client: ApiClient;
  /** Why the last probe that was refused has no result. */
  refusal = '';

  constructor(client: ApiClient) {
    this.#client = client;
  }

  /** Returns null if no node runs the check. */
  check(backend: Backend, { health }: PoolConfig): Promise<BackendProbe | null> {
    return this.#probe(backend, {}, health.timeoutMs);
  }

  /** Follows the redirects within the host. Returns null if no node requests the page. */
  async page(backend: Backend, first: Page): Promise<PageResult | null> {
    const seen = new Set<string>();
    let result: PageResult | null = null;
    for (let page: Page | null = first; page !== null; ) {
      const { scheme, host, path }: Page = page;
      const key = `${scheme} ${path}`;
      if (seen.has(key) || seen.size > REDIRECTS_MAX_COUNT) return REDIRECT_LOOP;
      seen.add(key);
      const body = { scheme, path, timeoutMs: PAGE_TIMEOUT_MS, ...(host !== null && { host }) };
      const probe = await this.#probe(backend, body, PAGE_TIMEOUT_MS);
      if (probe === null) break;
      result = resultOf(probe);
      if (page !== first) result = { ...result, text: `${result.text} after a redirect to ${pageText(page)}` };
      page = redirectOf(page, probe);
    }
    return result;
  }

  async #probe({ pool, id }: Backend, body: object, timeoutMs: number): Promise<BackendProbe | null> {
    const repeatAfterMs = timeoutMs + FAILOVER.repeatAfterMs;
    const call = { params: { pool, name: id }, body, repeatAfterMs, skipsNotFound: true };
    try {
      return (await this.#client.call('POST /v1/pools/:pool/backends/:name/probe', call)).body;
    } catch (error) {
      // The route's limits on hosts and paths are stricter than those of the configuration.
      if (!(error instanceof ApiError) || !(REFUSALS.has(error.code) || error.status === 400)) throw error;
      this.refusal = error.code === 'NOT_FOUND' ? 'the node is too old to send probes' : error.message;
      return null;
    }
  }
}
