/**
 * The gate between this version and clusters whose feature level is below the floor: those of old releases, restored
 * backups, and new clusters. Such a cluster serves its stored configuration, but does nothing else until its level is raised.
 * All other code can therefore assume the floor. `host/floor.ts` keeps other commands out of the log meanwhile.
 */
import { BELOW_FLOOR_TEXT, isBelowFloor } from '../../host/floor.ts';
import { nodeTlsOf } from '../../rpc/node-tls.ts';
import type { MemberHooks } from '../member-hooks.ts';
import { snapshotAfterRaises } from './after-raise.ts';
import type { GatedMember } from './gated-member.ts';
import { announceOwnLevel, raiseTask } from './raise.ts';
import { refuseEnteredCluster } from './refusal.ts';

export { checkBeforeStart } from './stored-level.ts';

export function gateHooks(member: GatedMember): MemberHooks {
  const { host, options } = member;
  const { settings, log, onHalt } = options;
  snapshotAfterRaises(host, options, () => member.tasks.run());
  const raise = raiseTask(host, log);
  let admission: Promise<boolean> | undefined;
  /** A node that started with an empty disk can check its cluster only after it has caught up. */
  const checkCluster = async (): Promise<boolean> => {
    try {
      if (member.blank) await refuseEnteredCluster(host.state, settings, nodeTlsOf(settings));
      return true;
    } catch (error) {
      onHalt(error);
      return false;
    }
  };
  const ifAdmitted = (task: () => Promise<void>) => async (): Promise<void> => {
    if ((await (admission ??= checkCluster())) && isBelowFloor(host.state)) await task();
  };
  return {
    belowFloor: {
      nodeTask: ifAdmitted(() => announceOwnLevel(host, options)),
      leaderTask: { run: ifAdmitted(raise) },
    },
    onChange({ members }) {
      if (members.length > 0 && isBelowFloor(host.state)) member.leaderTasks.run();
    },
    conditions: () => ({
      notFound: () => (host.state.members.size > 0 && isBelowFloor(host.state) ? [BELOW_FLOOR_TEXT] : []),
    }),
  };
}
