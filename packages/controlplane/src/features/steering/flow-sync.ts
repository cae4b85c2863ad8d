/**
 * Relays flow tables between the steering agents of different nodes, because agents cannot call the nodes' APIs
 * themselves. The contents of a flow table are opaque here.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { FlowSyncResult } from '@flotilla/shared';
import type { ApiContext } from '../../api/context.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { FLOW_SYNC_RETRY_MS, FLOW_SYNC_CHECK_MS, FLOW_SYNC_TIMEOUT_MS } from './limits.ts';

/** Fetches the flow table of a service from a peer. Gives up after a timeout, or as soon as the peer is marked dead. */
export async function fetchPeerFlows(
  api: ApiContext,
  state: ReadonlyState,
  node: string,
  service: string,
): Promise<FlowSyncResult> {
  const results: FlowSyncResult[] = [];
  void fetchWithRetries(api, node, service).then((flows) => results.push(flows));
  while (results.length === 0 && state.members.get(node)?.alive === true) await pause(FLOW_SYNC_CHECK_MS);
  return results[0] ?? 'silent';
}

/** Retries until the timeout, because the peer rejects requests until it learns that this node has restarted. */
async function fetchWithRetries(api: ApiContext, node: string, service: string): Promise<FlowSyncResult> {
  const caller = { role: 'viewer', actor: api.nodeId, authorization: null } as const;
  const path = `/v1/steering/memory?service=${service}`;
  const endMs = performance.now() + FLOW_SYNC_TIMEOUT_MS;
  while (performance.now() < endMs) {
    const response = await api
      .callMember(node, { method: 'GET', path, caller, timeoutMs: FLOW_SYNC_TIMEOUT_MS })
      .catch(() => null);
    if (response !== null) return (response as { readonly memory: FlowSyncResult }).memory;
    await pause(FLOW_SYNC_RETRY_MS);
  }
  return 'silent';
}
