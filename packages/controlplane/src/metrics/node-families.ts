/**
 * Prometheus metric families for the node itself: readiness, drain and fence state, store availability, free disk
 * space, the time, and its position in the log.
 */
import type { ReadyResponse } from '@flotilla/shared';
import { type ClusterHost, nameOf } from '../host/cluster-host.ts';
import { type Family, family, type Sample } from './exposition.ts';

/** `host` is null until the node's state is complete, and `freeBytes` if the free space cannot be determined. */
export function nodeFamilies(
  view: ReadyResponse,
  isWitness: boolean,
  host: ClusterHost | null,
  freeBytes: number | null,
): Family[] {
  // A witness is never ready, and must not trigger alerts.
  const [ready, operational] = isWitness ? [null, null] : [view.ready, view.operational];
  const drain = host?.state.drains.get(host.nodeId);
  const store = host?.status().store;
  return [
    gauge('node_ready', '1 if this node should receive traffic.', ready),
    gauge('node_operational', '1 if this node is ready, or only lacks listeners.', operational),
    gauge('node_working', '1 if this node has a quorum, and its log makes progress.', !view.stale),
    gauge('node_draining', '1 from the start of a drain of this node until its end.', host && drain !== undefined),
    gauge('node_fenced', '1 if the state of this node differs from the majority.', host && drain?.fence !== undefined),
    gauge('store_up', '1 if the database that keeps the log can be used.', store ? store.fault === null : null),
    gauge('disk_stalled', '1 if the disk of the data directory does not respond.', view.stalled === true),
    gauge('disk_free_bytes', 'Free space on the disk of the data directory.', freeBytes),
    gauge('time_seconds', 'The wall clock of this node, in seconds since 1970.', Date.now() / 1_000),
  ];
}

/** Without a host, the term and the indexes have no samples, because zero would look like an empty state. */
export function raftFamilies(host: ClusterHost | null): Family[] {
  const { role, leader = null, term, commit, applied, peers = [], lastIndex = 0 } = host?.status() ?? {};
  const fenced = [...(host?.state.drains.entries() ?? [])].filter(([, { fence }]) => fence !== undefined);
  // A node has two replicas while a fenced one is replaced, but only one series.
  const lags = new Map(peers.map(({ id, match }) => [nameOf(id), Math.max(0, lastIndex - match)]));
  const lagSamples = Array.from(lags, ([peer, entries]): Sample => [{ peer }, entries]);
  return [
    gauge('raft_is_leader', '1 on the leader.', role === 'leader'),
    gauge('raft_has_leader', '1 if this node knows a leader.', leader !== null),
    gauge('raft_term', 'Raft term.', term),
    gauge('raft_commit_index', 'Last committed log index known to this node.', commit),
    gauge('raft_applied_index', 'Last log index applied by this node.', applied),
    gauge('config_revision', 'Index of the last configuration change.', host?.state.meta.revision),
    gauge(
      'members_fenced',
      'Nodes whose state differs from the majority, including those that are healing.',
      fenced.length,
    ),
    family(
      'gauge',
      'flotilla_raft_peer_lag_entries',
      'Log entries that a member has yet to receive; only on the leader.',
      lagSamples,
    ),
  ];
}

/** A gauge without labels, which has no sample if `value` is null or undefined. */
export function gauge(suffix: string, help: string, value: number | boolean | null = null): Family {
  return family('gauge', `flotilla_${suffix}`, help, value === null ? [] : [[{}, Number(value)]]);
}
