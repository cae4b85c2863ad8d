/** Tests the rule that decides which feature level a member announces, on the real state machine. */
import { FEATURE_LEVEL, HOLDABLE_VERSIONS, RELEASED_LEVELS, upgradeHoldLease } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import { clusterLevel } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { announcedRelease, finishLease, settingWarning, upgradeView } from './hold.ts';

const NEW = { version: '1.2.3+abc', featureLevel: FEATURE_LEVEL };
const OLDER = [...HOLDABLE_VERSIONS].filter(([, level]) => level < FEATURE_LEVEL);

function oldCluster(level: number) {
  const log = new TestLog(level);
  log.join('n1', 'n2');
  return {
    log,
    take: (lease: ReturnType<typeof finishLease>) => log.run({ type: 'lease.take', session: 's', ...lease }),
    /** Announces the new version, lets a leader of any version try to raise the level, and returns the level. */
    start(id: string, holdUpgrade: string | null = null): number {
      const release = announcedRelease(log.state, { ...NEW, holdUpgrade });
      log.run({ type: 'member.announce', id, replica: `${id}#1`, raft: 'r', api: 'a', ...release });
      log.run({ type: 'features.raise', level: FEATURE_LEVEL });
      return clusterLevel(log.state);
    },
  };
}

it('can hold the upgrades to and from this version', () => {
  expect([...HOLDABLE_VERSIONS.values()]).toEqual(expect.arrayContaining([FEATURE_LEVEL - 1, FEATURE_LEVEL]));
});

describe.each(OLDER)('an upgrade from %s', (version, old) => {
  it('raises the level with the last node if there is no hold, and reports a later setting as ineffective', () => {
    const { log, start } = oldCluster(old);
    expect([start('n1'), start('n2'), start('n1', version)]).toEqual([old, FEATURE_LEVEL, FEATURE_LEVEL]);
    expect(settingWarning(log.state, { ...NEW, holdUpgrade: version })).toContain(`cannot return to ${version}`);
  });

  it.each([...HOLDABLE_VERSIONS].flatMap(([named, level]) => (level >= old ? named : [])))(
    'keeps the hold of the setting %s on the last node after all nodes are replaced',
    (named) => {
      const { log, start } = oldCluster(old);
      expect([start('n1'), start('n2', named), start('n3')]).toEqual([old, old, old]);
      for (const id of ['n1', 'n2']) log.run({ type: 'member.remove', id });
      expect(start('n3')).toBe(old);
    },
  );

  it('resumes the hold if a member does not take part in finishing, and lets the next attempt override the setting', () => {
    const { log, start, take } = oldCluster(old);
    take(upgradeHoldLease(old));
    expect([start('n1'), start('n2')]).toEqual([old, old]);
    take(finishLease(old));
    expect(start('n1')).toBe(old);
    log.run({ type: 'member.liveness', items: [{ id: 'n2', alive: false }] });
    for (const [name, { token }] of [...log.state.leases.entries()]) log.run({ type: 'lease.release', name, token });
    expect(upgradeView(log.state, NEW)).toMatchObject({ heldFor: version, obstacles: ['n2 does not respond'] });
    expect([start('n2'), start('n1')]).toEqual([old, old]);
    take(finishLease(old));
    expect([start('n1', version), start('n2', version)]).toEqual([old, FEATURE_LEVEL]);
  });

  it('ignores a setting that is left from the upgrade to that version', () => {
    const { start } = oldCluster(old);
    const stale = RELEASED_LEVELS.find(({ level }) => level === old - 1)!.version;
    expect([start('n1', stale), start('n2', stale)]).toEqual([old, FEATURE_LEVEL]);
  });
});
