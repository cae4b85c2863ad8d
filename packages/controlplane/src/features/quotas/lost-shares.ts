/** Keeps the shares of rate limits and connection limits from being lost in a shutdown, and reports those that are lost. */
import { LEVEL_OF, STOPPING_REASON } from '@flotilla/shared';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { clusterLevel } from '../../state/feature-level.ts';
import { limitHolders } from '../../state/limit-holders.ts';
import type { ReadonlyState } from '../../state/state.ts';

/** If the other nodes stop at the same time, nothing is committed, and the shutdown must not wait long for that. */
const HANDOVER_TIMEOUT_MS = 500;

/** Records that this node no longer serves, which its peers could otherwise not tell from a network failure. */
export async function handOverShare(host: ClusterHost, log: Logger): Promise<void> {
  if (!host.status().quorum || clusterLevel(host.state) < LEVEL_OF.limitTakeover) return;
  const status = { id: host.nodeId, ready: false, reasons: [STOPPING_REASON] };
  await host
    .proposeOwn({ type: 'member.status', ...status }, HANDOVER_TIMEOUT_MS)
    .catch((error: unknown) => logFailure(log, error, "cannot hand over this node's share of the limits"));
}

export function lostShareWarnings(state: ReadonlyState): string[] {
  const { holders, lost } = limitHolders(state);
  if (lost.length === 0) return [];
  const percent = Math.round((100 * lost.length) / holders.length);
  const remedy = clusterLevel(state) < LEVEL_OF.limitTakeover ? 'finish the upgrade, and then set' : 'set';
  return [
    `${percent} % of each cluster-wide limit is reserved for nodes that are down (${lost.join(', ')}). To let the others use it, ${remedy} settings.limitTakeover to true`,
  ];
}
