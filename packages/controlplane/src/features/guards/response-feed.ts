/** Fetches the responses of some routes from all nodes, for one guard. */
import { isObject, type NodeResponses, type ResponseSlice } from '@flotilla/shared';
import { logFailure } from '@flotilla/shared/runtime';
import type { NodeServices } from '../../node/feature.ts';
import { GUARD_CALLER } from './shift-traffic.ts';
import { POLL_TIMEOUT_MS, RESPONSES_POLL_MS } from './state/limits.ts';

export class ResponseFeed {
  readonly #node: NodeServices;
  /** By node. */
  readonly #positions = new Map<string, string>();
  #dueMs = 0;

  constructor(node: NodeServices) {
    this.#node = node;
  }

  /** Returns what is new, or null if it is too early to ask again. It never rejects. */
  async read(nodes: readonly string[], routes: readonly string[]): Promise<ResponseSlice[] | null> {
    if (performance.now() < this.#dueMs) return null;
    this.#dueMs = Infinity;
    const slices = await Promise.all(nodes.map((id) => this.#readNode(id, routes)));
    this.#dueMs = performance.now() + RESPONSES_POLL_MS;
    return slices.flat();
  }

  async #readNode(id: string, routes: readonly string[]): Promise<readonly ResponseSlice[]> {
    const { api, features, log } = this.#node;
    const after = this.#positions.get(id) ?? '';
    const path = `/v1/traffic/responses?${new URLSearchParams({ routes: routes.join(), after }).toString()}`;
    const call = { method: 'GET', path, caller: GUARD_CALLER, timeoutMs: POLL_TIMEOUT_MS, keepAlive: true } as const;
    try {
      const readOwn = features().find((hooks) => hooks.ownResponses)?.ownResponses;
      const response: unknown = id === api.nodeId ? readOwn?.(routes, after) : await api.callMember(id, call);
      if (!isNodeResponses(response)) return [];
      this.#positions.set(id, response.position);
      return response.slices;
    } catch (error) {
      // A node of 0.9.0 has no API for response counts by group. The guard still sees that node's errors, in the
      // totals that it reports for each route.
      logFailure(log, error, 'cannot fetch the responses for a guard', { peer: id });
      return [];
    }
  }
}

/** An unrelated server may be listening at a peer's address. */
function isNodeResponses(response: unknown): response is NodeResponses {
  if (!isObject(response) || typeof response['position'] !== 'string') return false;
  const isRow = (row: unknown): boolean => Array.isArray(row) && typeof row[1] === 'string' && isObject(row[2]);
  const isSlice = (slice: unknown): boolean =>
    isObject(slice) && Array.isArray(slice['rows']) && slice['rows'].every(isRow);
  return Array.isArray(response['slices']) && response['slices'].every(isSlice);
}
