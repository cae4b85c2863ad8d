/** Which writes make a version of an app, and to which of them a rollback returns. */
import { LEVEL_OF } from '@flotilla/shared';
import { beforeEach, describe, expect, it } from 'vitest';
import { readHistory } from '../../configuration/state/index.ts';
import { proposeRollback } from '../planning/rollback.ts';
import { AppLog } from '../testing/app-log.ts';
import { appOf, backendOf, certificateOf, refusalOf, routesOf, warningsOf } from '../testing/samples.ts';
import { historyOfApp } from './version-line.ts';

const GUARD = { guard: { confirmWithinMs: 60_000 } };
/** The slow start tells the files apart. */
const file = (slowStartMs: number, fields: object = {}) => appOf('shop', { slowStartMs, ...fields });

let log: AppLog;
let first: number;
beforeEach(() => {
  log = new AppLog();
  first = log.apply(file(1_000)).revision;
});

const setBackend = (fields: object) => log.must({ type: 'backend.set', pool: 'shop', id: '127-0-0-1-1', ...fields });
function addRoute(host = 'shop.test', fields: object = {}) {
  const value = { match: { host, pathPrefix: '/extra' }, respond: { status: 200 } };
  return log.must({ type: 'resource.put', kind: 'route', listener: 'http', name: host, value, ...fields });
}
const undo = ({ revision }: { readonly revision: number }) => log.must({ type: 'guard.abort', revision });
const served = () => [log.state.pools.get('shop')?.slowStartMs, backendOf(log)?.weight, routesOf(log).length];
function afterRollback(...args: [revision?: number, options?: { edits: 'merge' | 'overwrite' }]) {
  log.rollBack('shop', ...args);
  return served();
}
function passHistory(): void {
  log.isChecked = false;
  for (let count = 0; count < 1_000; count++) setBackend({ state: count % 2 === 0 ? 'draining' : 'enabled' });
}

describe('the history', () => {
  const patch = (kind: 'pool' | 'listener', name: string, fields: object) =>
    log.must({ type: 'resource.patch', kind, name, patch: fields });

  it.for<[string, () => unknown, string[]]>([
    ['a new app with its listener', () => log.apply(appOf('blog', { httpPort: 81 })), ['app/blog']],
    ['a weight', () => setBackend({ weight: 7 }), ['app/shop']],
    ['a route of its host', () => addRoute(), ['app/shop']],
    ['a field of its pool', () => patch('pool', 'shop', { algorithm: 'random' }), ['app/shop']],
    ['a deletion', () => log.delete('shop'), ['app/shop']],
    ['the undo of a creation', () => undo(log.apply(appOf('blog', { httpPort: 81 }), GUARD)), ['app/blog']],
    ['a route of another host', () => addRoute('other.test'), ['cluster']],
    ['a rule of the shared listener', () => patch('listener', 'http', { deny: ['10.0.0.0/8'] }), ['cluster']],
    ['a document without the app', () => log.must({ type: 'config.replace', document: {} }), ['app/shop', 'cluster']],
    ['a drain', () => setBackend({ state: 'draining' }), []],
    ['maintenance', () => log.setMaintenance('shop', {}), []],
  ])('names the owners that get a version from %s', ([, change, owners]) => {
    change();
    expect(readHistory(log.state)[0]?.owners).toEqual(owners);
  });

  it('lists the versions of a deleted app, including a file that is older than the history', () => {
    passHistory();
    const undone = addRoute('shop.test', GUARD);
    const later = [undo(undone), log.delete('shop')].map(({ revision }) => [revision, false]);
    log.apply(appOf('blog'));
    expect(historyOfApp(log.state, 'shop').map(({ revision, isDiscarded }) => [revision, isDiscarded])).toEqual([
      ...later.toReversed(),
      [undone.revision, true],
      [first, false],
    ]);
  });
});

describe('a rollback of an app', () => {
  it('goes back through files and edits one at a time, and keeps operational state', () => {
    setBackend({ weight: 7 });
    log.apply(file(2_000), { edits: 'merge' });
    addRoute();
    setBackend({ state: 'draining' });
    log.setMaintenance('shop', {});
    expect([afterRollback(), afterRollback(), afterRollback()]).toEqual([
      [2_000, 7, 1],
      [1_000, 7, 1],
      [1_000, 100, 1],
    ]);
    expect([backendOf(log)?.state, log.describe('shop').isInMaintenance]).toEqual(['draining', true]);
    expect(refusalOf(() => log.rollBack('shop'))).toBe('app shop has no earlier version');
  });

  it('skips the edits that an overwrite has discarded, unless their revision is named', () => {
    log.apply(file(2_000));
    const { revision } = addRoute();
    log.apply(file(2_000), { edits: 'overwrite' });
    expect([afterRollback(), afterRollback(revision)]).toEqual([
      [1_000, 100, 1],
      [2_000, 100, 2],
    ]);
  });

  it.for([
    ['merge', 7],
    ['overwrite', 100],
  ] as const)('restores the previous file if the request decides to %s the edits', ([edits, weight]) => {
    log.apply(file(2_000));
    setBackend({ weight: 7 });
    expect(afterRollback(undefined, { edits })).toEqual([1_000, weight, 1]);
  });

  describe('over the edit of another author', () => {
    const conflictOf = (revision?: number) => refusalOf(() => log.rollBack('shop', revision, { author: 'ann' }));

    it('needs a decision, with which it restores the previous file', () => {
      log.apply(file(2_000));
      addRoute('shop.test', { author: 'bob' });
      for (const named of [undefined, first]) expect(conflictOf(named)).toContain('this would undo edits');
      expect(afterRollback(undefined, { edits: 'merge' })).toEqual([1_000, 100, 2]);
    });

    it('needs no decision for the own changes that came after that edit', () => {
      addRoute('shop.test', { author: 'bob' });
      log.apply(file(2_000), { edits: 'merge' });
      setBackend({ weight: 7, author: 'ann' });
      expect([conflictOf(), conflictOf(), served()]).toEqual(['accepted', 'accepted', [1_000, 100, 2]]);
      expect(conflictOf()).toContain('this would undo edits');
    });

    it('needs a decision if that edit is a rollback', () => {
      for (const port of [2_000, 3_000]) log.apply(file(port));
      log.rollBack('shop', undefined, { author: 'bob' });
      expect(conflictOf()).toContain('this would undo edits');
      expect(served()).toEqual([2_000, 100, 1]);
      expect(afterRollback(undefined, { edits: 'overwrite' })).toEqual([1_000, 100, 1]);
    });

    it('needs a decision if that edit has restored the value of the file', () => {
      setBackend({ weight: 7, author: 'ann' });
      setBackend({ weight: 100, author: 'bob' });
      expect(conflictOf()).toContain('this would undo edits');
    });
  });

  it('undoes an edit of a file that is older than the history', () => {
    passHistory();
    setBackend({ weight: 7 });
    expect(afterRollback()).toEqual([1_000, 100, 1]);
  });

  it.for(['older than the history', 'from a lower level'])('needs a decision to undo an edit that is %s', (age) => {
    if (age === 'from a lower level') log = new AppLog(LEVEL_OF.ownerVersions - 1);
    log.apply(file(1_000));
    const { revision } = log.apply(file(2_000));
    setBackend({ weight: 7 });
    if (age === 'older than the history') passHistory();
    for (const named of [undefined, revision])
      expect(refusalOf(() => log.rollBack('shop', named))).toContain('this would undo edits');
  });

  it('lets a team bring back a weight, but no route that its scope was never checked for', () => {
    const weighted = setBackend({ weight: 7 });
    const routed = addRoute();
    log.apply(file(1_000), { edits: 'overwrite' });
    const ofTeam = ({ revision }: { readonly revision: number }) =>
      refusalOf(() => proposeRollback(log.state, 'shop', revision, { node: log.node, isOfTeam: true }));
    expect([ofTeam(weighted), ofTeam(routed)]).toEqual(['accepted', expect.stringContaining('only an admin')]);
  });

  it('restores the client CA and the certificate of the file, which the bad file then needs a decision to replace', async () => {
    const withItems = async (slowStartMs: number) => {
      const [own, { certPem }] = [await certificateOf('own', 'shop.test'), await certificateOf('ca', 'ca.test')];
      const listener = { tls: { clientCa: 'ca' } };
      return { ...file(slowStartMs, { listener }), certificates: [own, { name: 'ca', certPem }] };
    };
    const [good, bad] = [await withItems(2_000), await withItems(2_000)];
    const stored = () => ['own', 'ca'].map((name) => log.state.certificates.get(name));
    for (const each of [good, bad]) log.apply(each);
    log.rollBack('shop');
    expect(stored()).toMatchObject(good.certificates);
    expect(refusalOf(() => log.apply(bad))).toContain('certificates.ca was changed');
    log.apply(bad, { edits: 'overwrite' });
    expect(stored()).toMatchObject(bad.certificates);
  });
});

describe('after the undo of a guard', () => {
  it.for<[string, () => { readonly revision: number }]>([
    ['a file', () => log.apply(file(3_000), GUARD)],
    ['an edit', () => addRoute('shop.test', GUARD)],
    ['a deletion', () => log.delete('shop', GUARD)],
  ])('a rollback changes nothing if the guard has undone %s, and the next file needs no decision', ([, change]) => {
    log.apply(file(2_000));
    undo(change());
    const result = log.rollBack('shop');
    expect([result.changed, served()]).toEqual([false, [2_000, 100, 1]]);
    expect(warningsOf(result)).toContain(`to go further back, name revision ${first}`);
    log.apply(file(4_000));
    expect([afterRollback()[0], afterRollback()[0]]).toEqual([2_000, 1_000]);
  });

  it('a rollback does not create the app again', () => {
    undo(log.apply(appOf('blog'), GUARD));
    expect([log.rollBack('blog').changed, log.names]).toEqual([false, ['shop']]);
  });

  it.for(['one by one', 'together'])('the good files stay stored, if many changes are undone %s', (way) => {
    log.apply(file(2_000));
    for (let count = 1; count <= 8; count++) {
      const change = log.apply(file(3_000 + count), GUARD);
      if (way === 'one by one' || count === 8) undo(change);
    }
    expect(log.apply(file(2_000)).changed).toBe(false);
    expect(log.describe('shop').versions).toHaveLength(way === 'together' ? 1 : 2);
  });
});
