/** Status warnings about a disk that is nearly full or stalled. */
import type { RaftStatus } from '@flotilla/raft';

export function diskWarnings(disk: RaftStatus['disk'] | undefined): string[] {
  const { full = false, stalled = false } = disk ?? {};
  const warnings: string[] = [];
  if (full)
    warnings.push(
      'the disk is nearly full; this node refuses configuration changes if it has to lead. Free disk space.',
    );
  if (stalled) warnings.push('the disk does not respond; a write takes longer than an election.');
  return warnings;
}
