/** Reports the provided listeners that this node cannot open. */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { Publisher } from '../../publish/publisher.ts';
import { ownerOf } from '../configuration/state/index.ts';
import { MESSAGE_MAX_CHARS } from './limits.ts';
import { FAILURES_MAX_COUNT } from './state/listener-failures.ts';

/** Proposes nothing if the replicated state already has the current failures. */
export async function reportListenerFailures(host: ClusterHost, publisher: Publisher): Promise<void> {
  const { state, nodeId: node } = host;
  if (!state.members.has(node)) return;
  const failures = [...publisher.bindErrors()]
    .filter(([name]) => ownerOf(state, { kind: 'listener', name }) !== undefined)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .slice(0, FAILURES_MAX_COUNT)
    .map(([listener, error]) => ({ listener, error: error.slice(0, MESSAGE_MAX_CHARS) }));
  if (isDeepStrictEqual(failures, state.listenerFailures.get(node) ?? [])) return;
  await host.proposeOwn({ type: 'provider.failures', node, failures });
}
