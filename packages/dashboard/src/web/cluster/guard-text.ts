/** Describes the progress and the result of a guard. */
import type { Guard } from '@flotilla/shared/api';
import { duration } from '../ui/format.ts';
import type { Tone } from '../ui/labels.tsx';

export const isActive = ({ endedAt }: Guard): boolean => endedAt === null;

const STATUSES: Readonly<Record<Guard['status'], readonly [Tone, string]>> = {
  watching: ['quiet', ' is being watched'],
  unconfirmed: ['warn', ' needs a confirmation'],
  healthy: ['good', ' is healthy'],
  inconclusive: ['warn', ': not enough evidence'],
  confirmed: ['good', ' was confirmed'],
  undone: ['bad', ' was undone'],
  'undo-failed': ['bad', ' could not be undone'],
};

const DOUBTS: Readonly<Record<NonNullable<Guard['doubt']>, readonly [Tone, string]>> = {
  unseen: STATUSES.inconclusive,
  failing: ['bad', ': traffic is failing'],
  replaced: ['warn', ': a later change has replaced some or all of it'],
};

export function guardTitle({ revision, status, confirmLeftMs, doubt }: Guard): { tone: Tone; title: string } {
  const [tone, text] = status === 'inconclusive' && doubt ? DOUBTS[doubt] : STATUSES[status];
  return { tone: confirmLeftMs === null ? tone : 'warn', title: `Revision ${revision}${text}` };
}

export function guardProgress(guard: Guard): string {
  const { status, shift, watchLeftMs, confirmLeftMs, doubt, successor } = guard;
  if (successor !== undefined) return `The guard of revision ${successor} covers both changes.`;
  if (status === 'inconclusive' && doubt === 'replaced') return '';
  const parts: string[] = [];
  if (shift !== null && status !== 'undone')
    parts.push(`Pool ${shift.to} gets ${shift.percent} % of the traffic of ${shift.from}.`);
  if (watchLeftMs !== null) parts.push(watchLeftMs > 0 ? `${duration(watchLeftMs)} left.` : 'Waiting for the result.');
  if (confirmLeftMs !== null) parts.push(`It will be undone in ${duration(confirmLeftMs)} unless it is confirmed.`);
  if (status === 'inconclusive' || status === 'undo-failed')
    parts.push(guard.undoRevision === null ? 'The change was not reverted.' : 'Only a part was reverted.');
  return parts.join(' ');
}
