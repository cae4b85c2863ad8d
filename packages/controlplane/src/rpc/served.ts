/**
 * Checks whether the proxy threads of this node and of all live peers serve a revision. Each node gets one request, and
 * responds when the revision is active, a changed listener fails to open, or the timeout expires.
 */
import { FlotillaError, type ServedResponse } from '@flotilla/shared';
import type { ClusterHost } from '../host/cluster-host.ts';
import { SERVED_LISTENERS_MAX, SERVED_RETRY_MS, SERVED_SLACK_MS } from '../limits.ts';
import type { Caller } from './delegated-call.ts';
import { joinNodeErrors } from './node-errors.ts';
import type { CallMember } from './peer-client.ts';

export interface ServedQuery {
  readonly revision: number;
  /** A log index that must be in force too. Verdicts and the states of provided backends change without a revision. */
  readonly index?: number | undefined;
  /** The listeners to check, which are those affected by the change. */
  readonly listeners: readonly string[];
  readonly timeoutMs: number;
}

/** Failed requests are retried until the deadline. A peer that is known to have died has no response. */
export async function servedByPeer(
  { host, callMember }: { readonly host: ClusterHost; readonly callMember: CallMember },
  id: string,
  { revision, listeners, timeoutMs }: ServedQuery,
  caller: Caller,
): Promise<ServedResponse[]> {
  const deadlineMs = performance.now() + timeoutMs;
  const isMany = listeners.length > SERVED_LISTENERS_MAX;
  const named = isMany ? '&allListeners=true' : listeners.map((name) => `&listener=${name}`).join('');
  for (;;) {
    const leftMs = Math.max(0, Math.round(deadlineMs - performance.now()));
    const path = `/v1/served?revision=${revision}&timeoutMs=${leftMs}${named}`;
    const call = { method: 'GET', path, caller, timeoutMs: leftMs + SERVED_SLACK_MS } as const;
    const response = await callMember(id, call).catch(() => null);
    if (response !== null) return [response as ServedResponse];
    if (host.state.members.get(id)?.alive !== true) return [];
    if (performance.now() + SERVED_RETRY_MS >= deadlineMs) return [{ id, served: false, faults: ['does not respond'] }];
    await new Promise((resolve) => void setTimeout(resolve, SERVED_RETRY_MS));
  }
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
