/** Collects the reports of all nodes on a backend, and decides whether it is idle or used. */
import {
  type BackendUsage,
  errorText,
  isRunning,
  type MemberStatus,
  type NodeUsage,
  STALLED_REASON,
} from '@flotilla/shared';
import { kernelPool } from '@flotilla/shared/schema';
import { CONFIRM_TIMEOUT_MS, SERVED_SLACK_MS } from '../../limits.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Caller } from '../../rpc/delegated-call.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { memberCondition } from '../../state/members.ts';
import { kernelServices } from '../steering/index.ts';
import { type BackendRef, ownUsage, rowsOf, unseen } from './own-usage.ts';

export async function clusterUsage(node: NodeServices, ref: BackendRef, caller: Caller): Promise<BackendUsage> {
  const { api } = node;
  const host = api.host();
  await host.read('linearizable');
  const { state } = host;
  const { index } = state.meta;
  const { pool, backend } = rowsOf(state, ref);
  const health = state.verdicts.get(backendKey(ref.pool, ref.name));
  const reportOf = async ({ id, drain }: MemberStatus): Promise<NodeUsage> => {
    if (id === api.nodeId) return ownUsage(node, ref, index);
    const condition = memberCondition(state, id);
    if (condition === 'stalled') {
      // A stalled node does not learn that a backend is out of service, and sends it the requests that still arrive.
      if (backend.config.state === 'enabled' || drain?.phase === 'drained') return unseen(id, 'dead', STALLED_REASON);
      return unseen(id, 'pending', `${STALLED_REASON}, so it may still use the backend (drain or stop that node)`);
    }
    // One failed call does not show that a node has stopped serving, so only the cluster's decision counts.
    if (!isRunning(condition)) return unseen(id, 'dead', 'it has no contact with the cluster');
    const timeoutMs = CONFIRM_TIMEOUT_MS + SERVED_SLACK_MS;
    const path = `/v1/pools/${ref.pool}/backends/${ref.name}/usage/own?index=${index}`;
    try {
      return (await api.callMember(id, { method: 'GET', path, caller, timeoutMs, keepAlive: true })) as NodeUsage;
    } catch (error) {
      return unseen(id, 'pending', errorText(error));
    }
  };
  const members = api.views.members().filter(({ witness }) => !witness);
  const nodes = await Promise.all(members.map(reportOf));

  const drained = new Set(members.filter(({ drain }) => drain?.phase === 'drained').map(({ id }) => id));
  const live = nodes.filter(({ status }) => status !== 'dead');
  const serving = live.filter((report) => !drained.has(report.node));
  const isEnabled = backend.config.state === 'enabled';
  const obstacles = describeObstacles(isEnabled ? serving : live, isEnabled);
  if (isEnabled && obstacles.length > 0 && health?.verdict === 'down') obstacles.push(health.reason);
  if (backend.config.state === 'draining' && usesKernel(state, ref.pool))
    obstacles.push('the kernel engine does not count its connections, and only maintenance ends them');
  const counts = serving.flatMap(({ othersInService }) => othersInService ?? []);
  return {
    pool: ref.pool,
    backend: ref.name,
    address: backend.config.address,
    state: backend.config.state,
    enabledSince: backend.enabledSinceMs,
    verdict: health?.verdict ?? 'unknown',
    idle: !isEnabled && obstacles.length === 0,
    used: isEnabled && obstacles.length === 0,
    waitsFor: obstacles.join('; '),
    sticky: pool.affinity !== null,
    checkedOnReturn: pool.health.protocol !== 'none',
    othersInService: counts.length === 0 ? 0 : Math.min(...counts),
    nodes,
  };
}

function describeObstacles(reports: readonly NodeUsage[], isEnabled: boolean): string[] {
  if (reports.length === 0) return ['no node is in service'];
  const groups = Map.groupBy(reports, ({ status, reason, open }) => {
    if (isEnabled || status !== 'seen') return reason;
    return open === 0 ? '' : `${open} open`;
  });
  groups.delete('');
  return [...groups].map(([text, group]) => `${group.map(({ node }) => node).join(', ')}: ${text}`);
}

function usesKernel(state: ReadonlyState, pool: string): boolean {
  return kernelServices(state).some(({ listener }) => {
    const row = state.listeners.get(listener);
    return row !== undefined && kernelPool(row) === pool;
  });
}
