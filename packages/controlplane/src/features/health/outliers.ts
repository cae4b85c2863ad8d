/**
 * Proposes that all nodes eject a backend which this node has ejected for itself. The requests may have failed because
 * of this node's own link, so a check on the same port must pass first. The state machine decides.
 */
import { isSocketAddress, parseBackendAddress } from '@flotilla/shared';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { backendKey, type BackendKey } from '../../state-machine/index.ts';
import type { CheckPlan } from './check-plan.ts';

export function shareEjection(
  host: Pick<ClusterHost, 'state' | 'nodeId' | 'proposeOwn'>,
  plan: Pick<CheckPlan, 'ifReachable'>,
  { pool, id: backend }: BackendKey,
  log: Pick<Logger, 'debug' | 'error'>,
): void {
  const { state, nodeId: node } = host;
  const address = state.backends.get(backendKey(pool, backend))?.config.address;
  if (address === undefined || isSocketAddress(address)) return;
  const propose = (): void => {
    host.proposeOwn({ type: 'outlier.propose', pool, backend, node }).catch((error: unknown) => {
      logFailure(log, error, 'cannot propose an ejection', { pool, backend });
    });
  };
  const { voters } = state.derived;
  if (voters.size === 1 && voters.has(node)) propose();
  else plan.ifReachable(pool, backend, parseBackendAddress(address)?.port ?? 0, propose);
}
