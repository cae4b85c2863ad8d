/**
 * Writes a daily backup from this node's own state, if it has a `backupDir`. It has no replicated state.
 * @dependsOn acme
 */
import type { Family } from '../../metrics/exposition.ts';
import { gauge } from '../../metrics/node-families.ts';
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
  const help = "Time of this node's newest verified backup, in seconds since 1970, or 0 if none is known.";
  return [
    gauge('backup_timestamp_seconds', help, (newest?.atMs ?? 0) / 1_000),
    gauge('backup_failing', '1 while this node fails to write or copy its backup.', failure !== null),
  ];
}
