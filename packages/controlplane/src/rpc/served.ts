/**
 * Checks whether the proxy threads of this node and of all live peers serve a revision. Each node gets one request, and
 * responds when the revision is active, a changed listener fails to open, or the timeout expires.
 */
import { FlotillaError, type ServedResponse } from '@flotilla/shared';
import { SERVED_RETRY_MS } from '../limits.ts';
import type { Publisher } from '../publish/publisher.ts';
import { joinNodeErrors } from './node-errors.ts';

export interface ServedQuery {
  readonly revision: number;
  /** A log index that must be in force too. Verdicts and the states of provided backends change without a revision. */
  readonly index?: number | undefined;
  /** The listeners to check, which are those affected by the change. */
  readonly listeners: readonly string[];
  readonly timeoutMs: number;
}

export async function servedHere(publisher: Publisher, id: string, query: ServedQuery): Promise<ServedResponse> {
  const { revision, listeners, timeoutMs } = query;
  const endMs = performance.now() + timeoutMs;
  const isActive = await publisher.whenActive(revision, timeoutMs);
  const served = isActive && (await publisher.whenReachable(Math.max(0, endMs - performance.now())));
  return { id, served, faults: served ? publisher.refusals(listeners) : [] };
}

export interface ServedEverywhere {
  readonly others: readonly string[];
  readonly query: (id: string, timeoutMs: number) => Promise<ServedResponse>;
  /** Used to stop waiting for a peer that has died. */
  readonly isAlive: (id: string) => boolean;
}

/**
 * Collects the responses of all peers. Failed requests are retried until the deadline, or until the peer is known to be
 * dead.
 */
export function servedByOthers(nodes: ServedEverywhere, deadlineMs: number): Promise<ServedResponse[]> {
  const { others, query: ask, isAlive } = nodes;
  const queryPeer = async (id: string): Promise<ServedResponse[]> => {
    for (;;) {
      const leftMs = Math.max(0, Math.round(deadlineMs - performance.now()));
      const response = await ask(id, leftMs).catch(() => null);
      if (response !== null) return [response];
      if (!isAlive(id)) return [];
      if (performance.now() + SERVED_RETRY_MS >= deadlineMs)
        return [{ id, served: false, faults: ['does not respond'] }];
      await new Promise((resolve) => void setTimeout(resolve, SERVED_RETRY_MS));
    }
  };
  return Promise.all(others.map(queryPeer)).then((responses) => responses.flat());
}

/** Throws NOT_SERVED if any node does not fully serve the revision. */
export function refuseUnserved(revision: number, responses: readonly ServedResponse[]): void {
  const behind = responses.filter(({ served }) => !served).map(({ id }) => id);
  const details = responses.flatMap(({ id, faults }) => faults.map((message) => ({ path: id, message })));
  if (behind.length === 0 && details.length === 0) return;
  const parts = [
    ...(behind.length === 0 ? [] : [`not active yet on ${behind.join(', ')}`]),
    ...details.map(({ path, message }) => `${path}: ${message}`),
  ];
  const hint =
    'It takes effect when the problem is solved. To undo it, restore the previous revision: flotilla rollback.';
  throw new FlotillaError('NOT_SERVED', `revision ${revision} is committed; ${joinNodeErrors(parts)}`, {
    details,
    ...(details.length === 0 ? {} : { hint }),
  });
}
