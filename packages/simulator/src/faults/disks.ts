/**
 * Disk faults. Faults that destroy data are limited to what the membership can tolerate. Beyond that, Raft guarantees
 * nothing, and the run would prove nothing.
 */
import type { Cluster } from '../cluster/cluster.ts';
import type { SimNode } from '../node/sim-node.ts';
import { pickAlive } from './context.ts';
import type { Effect, FaultContext } from './context.ts';

const SETTLE_MS = 5000;

/** Picks a machine whose disk can be lost without losing committed entries. Returns null if there is none. */
function pickExpendable({ cluster, random }: FaultContext): SimNode | null {
  const { newestConf, confs } = cluster.checks.committed;
  const recent = [newestConf, confs.at(-2)?.conf ?? newestConf];
  const safe = recent.every((conf) => {
    const members = [...conf.voters, ...conf.votersOutgoing, ...conf.learners];
    const lost = members.filter((id) => cluster.checks.image(id).lost || cluster.nodes.get(id)?.state === 'retired');
    return conf.votersOutgoing.length === 0 && conf.voters.length >= 3 && lost.length === 0;
  });
  // A pending membership change could still promote the node whose disk was lost last.
  const settled = cluster.world.nowMs - cluster.lastLossMs > SETTLE_MS;
  const nodes = cluster.running();
  return safe && settled && nodes.length > 0 ? random.pick(nodes) : null;
}

function corrupt(context: FaultContext, prefix: string): boolean {
  const node = pickExpendable(context);
  if (node === null || !node.disk.corrupt(prefix, context.random)) return false;
  // Restart the node, so that it reads the store again and finds the corruption.
  context.cluster.loseDisk(node);
  context.cluster.crash(node, 50);
  return true;
}

function recoverLater(cluster: Cluster, node: SimNode, afterMs: number): void {
  cluster.world.after(afterMs, () => {
    node.disk.freeBytes = 2 ** 40;
  });
}

export const diskFaults = {
  'disk-stall'(context) {
    const node = pickAlive(context);
    if (node === null) return false;
    node.disk.stalledUntilMs = context.cluster.world.nowMs + context.durationMs;
    return true;
  },
  'disk-error'(context) {
    const node = pickAlive(context);
    if (node === null) return false;
    node.disk.nextError = 'input/output error';
    return true;
  },
  'disk-full'(context) {
    const node = pickAlive(context);
    if (node === null) return false;
    // Free space drops either below the low watermark, or so far that writes fail.
    node.disk.freeBytes = context.random.chance(0.8) ? 1_000_000 : 1000;
    recoverLater(context.cluster, node, context.durationMs);
    return true;
  },
  'rot-log': (context) => corrupt(context, 'L'),
  'rot-hard-state': (context) => corrupt(context, 'H'),
  'rot-snapshot': (context) => corrupt(context, 'C'),
  'wipe-disk'(context) {
    const node = pickExpendable(context);
    if (node === null) return false;
    // Retire the node: under its old identity it would have forgotten its votes and entries. An operator replaces it.
    context.cluster.loseDisk(node);
    context.cluster.retire(node);
    return true;
  },
  'old-backup'(context) {
    const node = pickExpendable(context);
    if (node === null) return false;
    const { cluster } = context;
    const backup = node.disk.backup();
    const { batch } = cluster.checks.image(node.replica).hard;
    cluster.world.after(context.durationMs, () => {
      const now = node.disk.witness;
      // The marker file reveals a rollback, but only if it was written after the backup was taken.
      if (
        cluster.healing ||
        node.process === null ||
        now === null ||
        now.batch <= batch ||
        pickExpendable(context) === null
      )
        return;
      cluster.restoreBackup(node, backup);
    });
    return true;
  },
} satisfies Record<string, Effect>;
