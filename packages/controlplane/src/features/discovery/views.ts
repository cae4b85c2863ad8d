/** Builds the API views and warnings of DNS discovery from the replicated state. */
import { type DiscoveryStatus, problemId } from '@flotilla/shared';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { type Finding, findingOf, RESTART_GRACE_MS } from '../../node/finding.ts';
import { readBackend, readDiscover } from '../configuration/state/index.ts';

const NO_QUORUM_FAULT = 'its backends are not updated from DNS while this node has no quorum';

/** Returns, for each pool that has been looked up, why it is out of date on this node, or '' if it is not. */
export function discoveryFaults(host: ClusterHost): Map<string, string> {
  // Without a quorum, no leader can store an error.
  const otherwise = host.status().quorum ? '' : NO_QUORUM_FAULT;
  return new Map([...host.state.discoveries.entries()].map(([pool, { fault }]) => [pool, fault || otherwise]));
}

/** Returns the status of each pool that uses discovery, in configuration order. */
export function discoveryViews(host: ClusterHost): DiscoveryStatus[] {
  const { state } = host;
  const faults = discoveryFaults(host);
  return (state.order.get('pools') ?? []).flatMap((pool) => {
    const row = state.pools.get(pool);
    const discover = row === undefined ? null : readDiscover(row);
    if (discover === null) return [];
    const { name, type } = discover;
    const found = state.discoveries.get(pool);
    const backends = (found?.backends ?? []).flatMap((id) => readBackend(state, pool, id) ?? []);
    return [{ pool, name, type, backends, fault: faults.get(pool) ?? '', since: found?.sinceMs ?? null }];
  });
}

export function discoveryFindings(host: ClusterHost): Finding[] {
  if (host.state.discoveries.size === 0) return [];
  return [...discoveryFaults(host)].flatMap(([pool, fault]) =>
    findingOf(fault === '' ? [] : [`pool ${pool}: ${fault}`], {
      code: 'discovery-failing',
      subject: pool,
      // Every election interrupts the quorum.
      ...(fault === NO_QUORUM_FAULT
        ? { graceMs: RESTART_GRACE_MS, causeIds: [problemId('no-quorum', 'cluster')] }
        : { sinceLogMs: host.state.discoveries.get(pool)?.sinceMs ?? 0 }),
    }),
  );
}
