/**
 * The gate between this version and clusters whose feature level is below the floor: those of old releases, restored
 * backups, and new clusters. Such a cluster serves its stored configuration, but does nothing else until its level is raised.
 * All other code can therefore assume the floor. `host/floor.ts` keeps other commands out of the log meanwhile.
 */
import { BELOW_FLOOR_TEXT, isBelowFloor } from '../../host/floor.ts';
import type { MemberHooks } from '../member-hooks.ts';
import type { Member } from '../member.ts';
import { snapshotAfterRaises } from './after-raise.ts';
import { announceOwnLevel, raiseTask } from './raise.ts';

export function gateHooks(member: Member): MemberHooks {
  const { host, options } = member;
  snapshotAfterRaises(host, options, () => member.tasks.run());
  return {
    belowFloor: {
      nodeTask: () => announceOwnLevel(host, options),
      leaderTask: { run: raiseTask(host, options.log) },
    },
    onChange({ members }) {
      if (members.length > 0 && isBelowFloor(host.state)) member.leaderTasks.run();
    },
    conditions: () => ({
      notFound: () => (host.state.members.size > 0 && isBelowFloor(host.state) ? [BELOW_FLOOR_TEXT] : []),
    }),
  };
}
