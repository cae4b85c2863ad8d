/** The tasks by which each member keeps its own row in the member table up to date. */
import { LEVEL_OF, STALLED_REASON, STOPPING_REASON } from '@flotilla/shared';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { ownMemoryBytes } from '../../host/size-limit.ts';
import { REASONS_MAX_COUNT } from '../../limits.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { announcedAddresses } from '../../node/public-addresses.ts';
import { type Announcement, clusterLevel } from '../../state-machine/index.ts';
import type { ReadyView } from '../../views/readiness.ts';
import { announcedRelease } from '../upgrades/index.ts';
import { commandsForReport } from './transitions.ts';

const STALL_REPORT_EVERY_MS = 1_000;
/** If the other nodes stop at the same time, nothing is committed, and the shutdown must not wait long for that. */
const STOP_REPORT_TIMEOUT_MS = 500;

/** Announces the addresses, version and feature level of this node, unless the cluster already has them. */
export async function announceMember({ settings, identity }: NodeServices, member: Member): Promise<void> {
  const { host } = member;
  const { raftAddress: raft, api } = member.options;
  const facts = { raft, api, ...announcedRelease(host.state, settings) };
  const access = { callKey: identity.publicKey, publicAddresses: announcedAddresses(settings, host.state) };
  const zone = settings.zone ? { zone: settings.zone } : {};
  const memory = clusterLevel(host.state) >= LEVEL_OF.memberMemory ? { memoryBytes: ownMemoryBytes() } : {};
  const wanted = { id: host.nodeId, replica: host.raft.replica, ...facts, ...access, ...zone, ...memory };
  const row = host.state.members.get(host.nodeId);
  if (row !== undefined && sameFacts(row, wanted)) return;
  await host.proposeOwn({ type: 'member.announce', ...wanted });
}

/** Reports the readiness of this node if it has changed. */
export async function reportReadiness(host: ClusterHost, view: ReadyView): Promise<void> {
  const row = host.state.members.get(host.nodeId);
  if (view.stalled === true || row === undefined) return;
  const commands = commandsForReport(row, { ready: view.ready, reasons: view.reasons.slice(0, REASONS_MAX_COUNT) });
  await Promise.all(commands.map((command) => host.proposeOwn(command)));
}

/**
 * Records that this node no longer serves, which its peers could otherwise not tell from a failure. They then take over
 * its share of the limits, and list its absence as planned.
 */
export async function reportStop(host: ClusterHost, log: Logger): Promise<void> {
  const { state, nodeId: id } = host;
  const hasPeers = state.members.has(id) && state.members.size > 1;
  if (!hasPeers || !host.status().quorum) return;
  await host
    .proposeOwn({ type: 'member.status', id, ready: false, reasons: [STOPPING_REASON] }, STOP_REPORT_TIMEOUT_MS)
    .catch((error: unknown) => logFailure(log, error, 'cannot announce that this node stops'));
}

/**
 * Returns a function that reports this node as stalled. A proposal reaches the log without the local disk, but its
 * result never arrives, so the report is repeated whenever the previous one has timed out.
 */
export function stallReporter({ status, log }: NodeServices, { host, work }: Member): () => void {
  let isPending = false;
  return () => {
    if (isPending || !work.isWithdrawn) return;
    isPending = true;
    const reasons = [...new Set([STALLED_REASON, ...status.ready().reasons])].slice(0, REASONS_MAX_COUNT);
    void host
      .proposeOwn({ type: 'member.status', id: host.nodeId, ready: false, reasons }, STALL_REPORT_EVERY_MS)
      .catch((error: unknown) => logFailure(log, error, 'the report of the stalled disk is not confirmed'))
      .finally(() => (isPending = false));
  };
}

function sameFacts(row: Announcement, wanted: Announcement): boolean {
  const fields = ['replica', 'raft', 'api', 'version', 'featureLevel', 'callKey', 'zone', 'memoryBytes'] as const;
  return (
    fields.every((field) => row[field] === wanted[field]) &&
    String(row.publicAddresses) === String(wanted.publicAddresses)
  );
}
