/** Tests which members hold a share of the limits, how the operator chooses the rule, and the warning about lost shares. */
import { LEVEL_OF, STALLED_REASON, STOPPING_REASON, WITNESS_REASON } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { sampleDocument, TestLog } from '../../state-machine/testing/log.ts';
import { limitHolders } from '../../state/limit-holders.ts';
import { lostShareWarnings } from './lost-shares.ts';

const IDS = ['n1', 'n2', 'n3'];

const apply = (log: TestLog, settings: object) =>
  log.run({ type: 'config.replace', document: { ...sampleDocument(1), settings } });
const kill = (log: TestLog, ...ids: string[]) =>
  log.run({ type: 'member.liveness', items: ids.map((id) => ({ id, alive: false })) });

it.each([true, false])('gives each kind of member its share with limitTakeover: %s', (limitTakeover) => {
  const log = new TestLog();
  log.join('dead', 'drained', 'draining', 'live', 'stalled', 'stopped', 'witness');
  apply(log, { limitTakeover });
  const reasons = { stalled: STALLED_REASON, stopped: STOPPING_REASON, witness: WITNESS_REASON };
  for (const [id, reason] of Object.entries(reasons))
    log.run({ type: 'member.status', id, ready: false, reasons: [reason] });
  for (const id of ['drained', 'draining'] as const) {
    log.run({ type: 'drain.set', id, force: true });
    log.run({ type: 'drain.phase', id, phase: id });
  }
  kill(log, 'dead', 'stalled', 'stopped');
  const lost = limitTakeover ? [] : ['dead'];
  expect(limitHolders(log.state, ['joining'])).toEqual({
    members: ['dead', 'drained', 'draining', 'joining', 'live', 'stalled', 'stopped'],
    holders: [...lost, 'draining', 'joining', 'live', 'stalled'],
    lost,
  });
});

it.each(['new', 'upgraded'])('changes the rule of a cluster that is %s only by choice or rollback', (kind) => {
  const isNew = kind === 'new';
  const log = new TestLog(isNew ? LEVEL_OF.limitTakeover : LEVEL_OF.limitTakeover - 1);
  log.join(...IDS);
  for (const id of IDS) log.announce(id, LEVEL_OF.limitTakeover);
  log.run({ type: 'features.raise', level: LEVEL_OF.limitTakeover });
  kill(log, 'n3');
  const takesOver = () => !limitHolders(log.state).holders.includes('n3');
  apply(log, {});
  const { revision } = log.state.meta;
  expect(takesOver()).toBe(isNew);
  apply(log, { limitTakeover: !isNew, voters: 3 });
  expect(apply(log, { voters: 3 })).toMatchObject({ ok: true, changed: false });
  apply(log, { viaName: 'edge' });
  expect(takesOver()).toBe(!isNew);
  expect(lostShareWarnings(log.state)).toHaveLength(isNew ? 1 : 0);
  log.run({ type: 'config.rollback', revision });
  expect(takesOver()).toBe(isNew);
});
