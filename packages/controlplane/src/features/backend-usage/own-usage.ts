/** What the proxy threads of this node do with a backend. */
import { exclusionReason, FlotillaError, type NodeUsage, overlayVerdicts } from '@flotilla/shared';
import { CONFIRM_TIMEOUT_MS } from '../../limits.ts';
import type { NodeServices } from '../../node/feature.ts';
import { backendDelta, backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { backendIds } from '../configuration/state/index.ts';

export interface BackendRef {
  readonly pool: string;
  readonly name: string;
}

export function rowsOf(state: ReadonlyState, ref: BackendRef) {
  const pool = state.pools.get(ref.pool);
  const backend = state.backends.get(backendKey(ref.pool, ref.name));
  if (pool === undefined || backend === undefined)
    throw new FlotillaError('NOT_FOUND', `there is no backend ${ref.pool}/${ref.name}`);
  return { pool, backend };
}

export function unseen(node: string, status: 'pending' | 'dead', reason: string): NodeUsage {
  return { node, status, reason, open: null, othersInService: null };
}

const behind = (node: string): NodeUsage => unseen(node, 'pending', 'the change is not active yet');

export async function ownUsage(node: NodeServices, ref: BackendRef, index: number): Promise<NodeUsage> {
  const { api, publisher } = node;
  const { served } = await api.serving.served({ revision: 0, index, listeners: [], timeoutMs: CONFIRM_TIMEOUT_MS });
  if (!served) return behind(api.nodeId);
  const { state } = api.host();
  const { pool, backend } = rowsOf(state, ref);
  const here = overlayVerdicts(publisher.overlay);
  const reasonOf = (id: string): string => {
    const facts = backendDelta(state, ref.pool, id);
    if (facts === undefined || publisher.withheld.get(ref.pool)?.has(id) === true)
      return 'its address is not confirmed';
    return exclusionReason({ ...facts, verdict: here(ref.pool, id) ?? facts.verdict });
  };
  const reason = reasonOf(ref.name);
  const othersInService = backendIds(state, pool).filter((id) => id !== ref.name && reasonOf(id) === '').length;
  const inFlight = (): number => Atomics.load(new Int32Array(node.links.memory.inFlight), backend.slot);
  let open = inFlight();
  if (open === 0 && backend.config.state !== 'enabled') {
    // Only the threads know their queues. Their responses also prove that none is about to count a request for which it
    // chose the backend just before the change.
    const stats = await publisher.collectAll(CONFIRM_TIMEOUT_MS);
    if (stats === null) return unseen(api.nodeId, 'pending', 'a proxy thread does not respond');
    open = inFlight();
    for (const [, , name, id, count] of stats.flatMap(({ queued = [] }) => queued))
      if (name === ref.pool && id === ref.name) open += count;
  }
  return { node: api.nodeId, status: 'seen', reason, open, othersInService };
}
