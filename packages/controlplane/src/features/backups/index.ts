/**
 * Writes a daily backup from this node's own state, if it has a `backupDir`. It has no replicated state.
 * @dependsOn acme
 */
import { type Family, sample } from '../../metrics/exposition.ts';
import type { Feature } from '../../node/feature.ts';
import { Schedule } from './schedule.ts';

export const backups: Feature = (node) => {
  const { backups: settings = null } = node.settings;
  if (settings === null) return {};
  let attached: Schedule | undefined;
  return {
    attach(member) {
      const schedule = (attached = new Schedule(node, member, settings));
      return {
        onNodeRound: () => schedule.onRound(),
        findings: () => schedule.findings(),
        close: () => schedule.close(),
      };
    },
    metrics: () => (attached === undefined ? [] : families(attached)),
  };
};

/** Until the first result there are no samples, because zeros would be mistaken for real values. */
function families({ newest, failure }: Schedule): Family[] {
  if (newest === undefined && failure === null) return [];
  const family = (name: string, help: string, value: number): Family => ({
    name,
    help,
    type: 'gauge',
    lines: [sample(name, {}, value)],
  });
  const help = "Time of this node's newest verified backup, in seconds since 1970, or 0 if none is known.";
  return [
    family('flotilla_backup_timestamp_seconds', help, (newest?.atMs ?? 0) / 1_000),
    family('flotilla_backup_failing', '1 while this node fails to write or copy its backup.', Number(failure !== null)),
  ];
}
