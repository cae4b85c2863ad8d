/**
 * Shows a node whose disk hangs that the log commits at this moment. The node applies nothing itself, so it watches a
 * peer. A read index would not do, because voters confirm it without their disks.
 */
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import { type ClusterHost, nameOf } from '../host/cluster-host.ts';
import type { Peers } from '../rpc/peers.ts';

const POLL_EVERY_MS = 10;
const PROBE_MAX_MS = 1_000;

/** Proposes an entry, and resolves with true as soon as the leader, or else the first candidate, applies any entry. */
export async function probeCommit(
  { host, peers }: { readonly host: ClusterHost; readonly peers: Peers },
  candidates: readonly string[],
  log: Logger,
): Promise<boolean> {
  // Other nodes, above all learners, may still be applying older commits.
  const leader = nameOf(host.status().leader ?? '');
  const id = peers.latest(leader)?.current === true ? leader : candidates[0];
  if (id === undefined) return false;
  await peers.refresh([id]);
  const before = peers.view(id);
  if (!before.current) return false;
  void host
    .proposeOwn({ type: 'tick' }, PROBE_MAX_MS)
    .catch((error: unknown) => logFailure(log, error, 'the probe of the log is not confirmed'));
  for (const endMs = performance.now() + PROBE_MAX_MS; performance.now() < endMs; ) {
    await new Promise((resolve) => void setTimeout(resolve, POLL_EVERY_MS).unref());
    await peers.refresh([id]);
    const { current, appliedIndex } = peers.view(id);
    if (!current || appliedIndex > before.appliedIndex) return current;
  }
  return false;
}
