/**
 * The feature level of the cluster. While nodes are upgraded one after the other, two versions apply the same log; a command
 * that only the newer one knows would set their states apart. So every command has a level, and is refused, on every node
 * alike, until the log itself has raised the cluster to it: which happens once all members have announced that they speak
 * it, and is never undone. From then on no node with less is taken in. (LogCabin's versioned state machine, etcd's cluster
 * version.)
 */
import type { FeaturesRaise } from './commands.ts';
import { type Context, ok, refuse } from './context.ts';
import { recordAudit } from './journal.ts';
import type { CommandResult } from './result.ts';
import type { ReadonlyState } from './state.ts';

/** What every version speaks, and where a cluster begins. */
export const FIRST_LEVEL = 1;
const ROW = 'cluster';
/** From here on commands and snapshots are MessagePack. */
export const PACKED_LEVEL = 4;

/** From here on the log decides whether a resource is created only where there is none. */
export const IF_ABSENT_LEVEL = 4;

/** From here on a rollback can keep what it is told to. */
export const KEEP_LEVEL = 4;

/** From here on members announce by what their calls to other nodes are known. */
export const CALL_KEY_LEVEL = 4;

/** From this level on, a fenced replica can replace itself. */
export const HEALING_LEVEL = 4;

/** The first release speaks this level, and knows no later command. */
export const RELEASED_LEVEL = 3;

type Known = Pick<ReadonlyState, 'features' | 'members'>;

/** The level to which the log has raised the cluster. Never falls. */
export function clusterLevel(state: Known): number {
  return state.features.get(ROW)?.level ?? FIRST_LEVEL;
}

export function applyRaise(context: Context, { level }: FeaturesRaise): CommandResult {
  const { state } = context;
  if (level <= clusterLevel(state)) return ok(context, false);
  const rows = [...state.members.entries()].map(([, row]) => row);
  const behind = rows.filter((row) => row.featureLevel < level).map((row) => row.id);
  if (rows.length === 0 || behind.length > 0) {
    return refuse(context, 'CONFLICT', `not every member speaks feature level ${level}: ${behind.join(', ')}`);
  }
  state.features.set(ROW, { level, index: context.index });
  recordAudit(context, 'cluster', `feature level ${level}`);
  return ok(context, true);
}

/** The level that the leader may propose: every replica of the group has announced it, and no member is without. */
export function raisableLevel(state: Known, replicas: readonly string[]): number | null {
  const rows = [...state.members.entries()].map(([, row]) => row);
  const announced = new Set(rows.map((row) => row.replica));
  if (rows.length === 0 || !replicas.every((replica) => announced.has(replica))) return null;
  const level = Math.min(...rows.map((row) => row.featureLevel));
  return level > clusterLevel(state) ? level : null;
}
