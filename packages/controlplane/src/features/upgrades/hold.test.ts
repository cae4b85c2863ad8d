/** Tests the rule that decides which feature level a member announces, on the real state machine. */
import { HOLDABLE_VERSIONS, upgradeHoldLease } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../../limits.ts';
import { clusterLevel } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { announcedRelease, finishLease, settingWarning, upgradeView } from './hold.ts';

const NEW = { version: '0.6.0+abc', featureLevel: 8 };

function oldCluster() {
  const log = new TestLog(7);
  log.join('n1', 'n2');
  return {
    log,
    take: (lease: ReturnType<typeof finishLease>) => log.run({ type: 'lease.take', session: 's', ...lease }),
    /** Announces the new version, lets a leader of any version try to raise the level, and returns the level. */
    start(id: string, holdUpgrade: string | null = null): number {
      const release = announcedRelease(log.state, { ...NEW, holdUpgrade });
      log.run({ type: 'member.announce', id, replica: `${id}#1`, raft: 'r', api: 'a', ...release });
      log.run({ type: 'features.raise', level: 8 });
      return clusterLevel(log.state);
    },
  };
}

it('can hold the upgrades to and from this version', () => {
  expect([...HOLDABLE_VERSIONS.values()]).toEqual(expect.arrayContaining([FEATURE_LEVEL - 1, FEATURE_LEVEL]));
});

it('raises the level with the last node if there is no hold, and reports a later setting as ineffective', () => {
  const { log, start } = oldCluster();
  expect([start('n1'), start('n2'), start('n1', '0.5.0')]).toEqual([7, 8, 8]);
  expect(settingWarning(log.state, { ...NEW, holdUpgrade: '0.5.0' })).toContain('cannot return to 0.5.0');
});

it.each(['0.5.0', '0.6.0'])(
  'keeps the hold of the setting %s on the last node after all nodes are replaced',
  (named) => {
    const { log, start } = oldCluster();
    expect([start('n1'), start('n2', named), start('n3')]).toEqual([7, 7, 7]);
    for (const id of ['n1', 'n2']) log.run({ type: 'member.remove', id });
    expect(start('n3')).toBe(7);
  },
);

it('resumes the hold if a member does not take part in finishing, and lets the next attempt override the setting', () => {
  const { log, start, take } = oldCluster();
  take(upgradeHoldLease(7));
  expect([start('n1'), start('n2')]).toEqual([7, 7]);
  take(finishLease(7));
  expect(start('n1')).toBe(7);
  log.run({ type: 'member.liveness', items: [{ id: 'n2', alive: false }] });
  for (const [name, { token }] of [...log.state.leases.entries()]) log.run({ type: 'lease.release', name, token });
  expect(upgradeView(log.state, NEW)).toMatchObject({ heldFor: '0.5.0', obstacles: ['n2 does not respond'] });
  expect([start('n2'), start('n1')]).toEqual([7, 7]);
  take(finishLease(7));
  expect([start('n1', '0.5.0'), start('n2', '0.5.0')]).toEqual([7, 8]);
});
