/** Tests which pools are adaptive, and that a change of the default reaches the routing of all pools. */
import { LEVEL_OF } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { compileRouting } from '../../../state-machine/index.ts';
import { TestLog } from '../../../state-machine/testing/log.ts';

const LEVEL = LEVEL_OF.adaptivePools;
const POOLS = [{ name: 'plain' }, { name: 'in', adaptive: true }, { name: 'out', adaptive: false }];

const apply = (log: TestLog, settings: object, pools: object[] = POOLS) =>
  log.run({ type: 'config.replace', document: { pools, settings } });

const adaptiveOf = (log: TestLog, only?: Parameters<typeof compileRouting>[1]) =>
  Object.fromEntries(compileRouting(log.state, only).pools.map(({ name, adaptive }) => [name, adaptive]));

/** Returns only the pools that the last entry sends to the proxy threads. */
function published(log: TestLog) {
  const { config, items } = log.applied.at(-1)!.changes;
  return config ? adaptiveOf(log, items) : {};
}

function upgrade(log: TestLog, level: number): void {
  log.announce('n1', level);
  expect(log.run({ type: 'features.raise', level })).toMatchObject({ ok: true, changed: true });
}

it('makes the first pools of a new cluster adaptive once it has its feature level', () => {
  const log = new TestLog();
  apply(log, {}, [{ name: 'plain' }]);
  expect(published(log)).toEqual({ plain: false });
  upgrade(log, LEVEL);
  expect(published(log)).toEqual({ plain: true });
});

it.each([3, LEVEL - 1])(
  'leaves the pools of a cluster from level %i as they are during and after an upgrade',
  (from) => {
    const log = new TestLog(from);
    log.join('n1');
    apply(log, {}, [{ name: 'plain' }]);
    expect(apply(log, { adaptive: true }, []).ok).toBe(false);
    expect(apply(log, {}).ok).toBe(false);
    expect(adaptiveOf(log)).toEqual({ plain: false });
    upgrade(log, LEVEL);
    expect(adaptiveOf(log)).toEqual({ plain: false });
  },
);

it.each(['new', 'upgraded'])('changes the default of a cluster that is %s only by choice or rollback', (kind) => {
  const isNew = kind === 'new';
  const log = new TestLog(isNew ? LEVEL : LEVEL - 1);
  log.join('n1');
  if (!isNew) upgrade(log, LEVEL);
  const withDefault = (isOn: boolean) => ({ plain: isOn, provided: isOn, in: true, out: false });
  const put = [{ kind: 'pool', name: 'provided', object: 'Service a/b', fingerprint: '', value: {} }] as const;
  log.run({ type: 'provider.update', provider: 'kubernetes', put, remove: [] });
  const { revision } = apply(log, {});
  expect(adaptiveOf(log)).toEqual(withDefault(isNew));
  apply(log, { adaptive: !isNew });
  expect(published(log)).toEqual(withDefault(!isNew));
  expect(apply(log, {})).toMatchObject({ ok: true, changed: false });
  apply(log, { viaName: 'edge' });
  expect([published(log), adaptiveOf(log)]).toEqual([{}, withDefault(!isNew)]);
  log.run({ type: 'config.rollback', revision });
  expect(published(log)).toEqual(withDefault(isNew));
});
