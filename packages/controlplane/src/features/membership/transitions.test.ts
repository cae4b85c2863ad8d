/** Tests the transitions between a member's conditions, by applying their commands one by one. */
import { type MemberCondition, STALLED_REASON, STOPPING_REASON } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { memberCondition } from '../../state/members.ts';
import { commandsForObservations, commandsForReport } from './transitions.ts';

const REPORTS = {
  stalls: { ready: false, reasons: [STALLED_REASON] },
  stops: { ready: false, reasons: [STOPPING_REASON] },
  recovers: { ready: true, reasons: [] },
};
type Step = keyof typeof REPORTS | 'responds' | 'timesOut';

it.each<[string, Step[], MemberCondition[]]>([
  ['never lists a recovering member as down', ['stalls', 'responds', 'recovers'], ['stalled', 'ready']],
  ['delays a recovery until the stall is stored completely', ['stalls', 'recovers'], ['stalled']],
  ['keeps a stalled member stalled while it responds', ['stalls', 'responds', 'responds'], ['stalled']],
  ['lists a stalled member as down when it times out', ['stalls', 'responds', 'timesOut'], ['stalled', 'down']],
  ['does not revive a member by its report alone', ['timesOut', 'stops', 'recovers'], ['down', 'stopped', 'down']],
  ['restores the readiness of a member that responds again', ['timesOut', 'responds'], ['down', 'ready']],
  [
    'follows a member through a restart',
    ['stops', 'timesOut', 'responds', 'recovers'],
    ['stopping', 'stopped', 'stopping', 'ready'],
  ],
])('%s', (_, steps, expected) => {
  const log = new TestLog();
  log.join('n1', 'n2');
  const seen: MemberCondition[] = [];
  for (const step of steps) {
    const row = log.state.members.get('n2')!;
    const isObserved = step === 'responds' || step === 'timesOut';
    const commands = isObserved
      ? commandsForObservations([{ row, event: step }])
      : commandsForReport(row, REPORTS[step]);
    for (const command of commands) {
      log.run(command);
      const condition = memberCondition(log.state, 'n2');
      if (condition !== seen.at(-1)) seen.push(condition);
    }
  }
  expect(seen).toEqual(expected);
});
