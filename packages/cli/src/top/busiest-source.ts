/** Reads the busiest clients and paths for `flotilla top`. The node that responds collects them from the others. */
import { BUSIEST_MAX_COUNT } from '@flotilla/shared';
import { type ApiClient, hasErrorCode, type Query } from '../client/index.ts';
import type { Busiest } from './busiest-screen.ts';

export class BusiestSource {
  readonly #client: ApiClient;
  readonly #host: string | undefined;
  #isForbidden = false;

  constructor(client: ApiClient, host: string | undefined) {
    this.#client = client;
    this.#host = host;
  }

  read(limit: number): Promise<Busiest> {
    return this.#client.get('GET /v1/busiest', { query: this.#query(limit) });
  }

  /** Returns only the top rows. The overview also works for a viewer, so errors are ignored. */
  async readIfAvailable(): Promise<Busiest | undefined> {
    if (this.#isForbidden) return undefined;
    try {
      return await this.#client.once('GET /v1/busiest', { query: this.#query(1) });
    } catch (error) {
      this.#isForbidden = hasErrorCode(error, 403);
      return undefined;
    }
  }

  #query(limit: number): Query {
    return { host: this.#host, limit: Math.min(limit, BUSIEST_MAX_COUNT) };
  }
}
