/** Status warnings about a disk that is nearly full or stalled. */
import type { RaftStatus } from '@flotilla/raft';

export function diskWarnings(
  disk: RaftStatus['disk'] | undefined,
  { isBlocked = false, isStalled = false } = {},
): string[] {
  const { full = false, stalled = false } = disk ?? {};
  const warnings: string[] = [];
  if (full)
    warnings.push(
      'the disk is nearly full; this node refuses configuration changes if it has to lead. Free disk space.',
    );
  if (isBlocked) warnings.push('a majority of the nodes responds, but commits no changes. Check their disks.');
  if (isStalled)
    warnings.push('the disk does not respond; this node applies no changes. Repair the disk, or stop the node.');
  else if (stalled) warnings.push('the disk does not respond; a write takes longer than an election.');
  return warnings;
}
