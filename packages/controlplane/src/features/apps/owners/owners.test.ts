/** Tests what cluster files, rollbacks, undos and the upgrade do to the owners of secrets and certificates. */
import { FEATURE_LEVEL, LEVEL_OF } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import type { OwnerChange } from '../../configuration/state/index.ts';
import { historyOfApp } from '../resources/version-line.ts';
import { Holdings } from '../scope/holdings.ts';
import { AppLog } from '../testing/app-log.ts';
import { ACME, appOf, certificateOf, refusalOf, warningsOf } from '../testing/samples.ts';
import { listOwnedItems } from './list.ts';

const guard = { watchMs: 60_000 };
const login = (users: string) => ({ filters: [{ type: 'basic-auth', users }] });
const SENDERS = {
  'health check': { health: { protocol: 'redis', passwordSecret: 'key' } },
  login: {
    filters: [
      {
        type: 'oidc',
        issuer: 'https://login.test',
        clientId: 'a',
        clientSecret: 'key',
        sessionSecret: 'cookie',
        anyUser: true,
      },
    ],
  },
};

const store = (log: AppLog, name: string, value: string, fields: object = {}) =>
  log.must({ type: 'resource.put', kind: 'secret', name, value: { value }, ...fields });
const remove = (log: AppLog, name: string, fields: object = {}) =>
  log.must({ type: 'resource.delete', kind: 'secret', name, ...fields });
const change = (log: AppLog, name: string, ownership: OwnerChange) =>
  log.must({ type: 'owner.set', item: { kind: 'secret', name }, ownership });
const of = (app: string) => ({ ownership: { app } });

/** Returns `owner` or `owner + allowed apps` for each item. */
const ownersIn = (log: AppLog): Record<string, string> =>
  Object.fromEntries(
    listOwnedItems(log.state).map(({ name, owner, allowedApps }) => [
      name,
      [owner.name ?? owner.kind, ...allowedApps].join(' + '),
    ]),
  );

function abort(log: AppLog, { revision }: { readonly revision: number }): string | undefined {
  log.must({ type: 'guard.abort', revision });
  return log.state.guards.get(String(revision))?.status;
}

it("lets a cluster file neither delete nor replace an app's unused secret", () => {
  const log = new AppLog();
  store(log, 'key', 'one', of('shop'));
  log.applyCluster({});
  log.applyCluster({ secrets: [{ name: 'key', value: '(kept)' }] });
  const replace = () => log.applyCluster({ secrets: [{ name: 'key', value: 'two' }] });
  expect(refusalOf(replace)).toContain('secrets[0]: belongs to app shop');
  change(log, 'key', { app: null });
  replace();
  expect(ownersIn(log)).toEqual({ key: 'cluster' });
});

it('returns a deleted secret to its owner in an undo or a rollback, but not to a new secret of that name', () => {
  const log = new AppLog();
  const { revision } = store(log, 'key', 'one', { ownership: { app: 'shop', allow: ['blog'] } });
  expect(abort(log, remove(log, 'key', { guard }))).toBe('undone');
  remove(log, 'key');
  log.must({ type: 'config.rollback', revision });
  expect(ownersIn(log)).toEqual({ key: 'shop + blog' });
  remove(log, 'key');
  log.applyCluster({ secrets: [{ name: 'key', value: 'two' }] });
  expect(ownersIn(log)).toEqual({ key: 'cluster' });
});

it("never restores the previous owner's value", () => {
  const log = new AppLog();
  const { revision } = store(log, 'key', 'of the admin');
  remove(log, 'key', { guard });
  expect(abort(log, store(log, 'key', 'of the team', { ...of('shop'), guard }))).toBe('undo-failed');
  expect(refusalOf(() => log.must({ type: 'config.rollback', revision }))).toContain('has changed hands');
  log.must({ type: 'config.rollback', revision, keep: ['certificates'] });
  expect(log.state.secrets.get('key')?.value).toBe('of the team');
});

describe.for(Object.entries(SENDERS))('after an app has lost a %s that sends a secret', ([, sender]) => {
  it.for([
    ['is replaced', true, (log: AppLog) => store(log, 'key', 'two')],
    ['is created again by the admin', false, (log: AppLog) => [remove(log, 'key'), store(log, 'key', 'two')]],
    ['moves to another app', false, (log: AppLog) => change(log, 'key', { app: 'blog' })],
    ['is disallowed', false, (log: AppLog) => change(log, 'key', { disallow: ['shop'] })],
  ] as const)('and the secret %s, restoring that is accepted: %s', ([name, isAccepted, interfere]) => {
    const restorations = [
      (log: AppLog, _revision: number, last: number) => abort(log, { revision: last }) === 'undone',
      (log: AppLog, revision: number) => log.run({ type: 'config.rollback', revision, keep: ['certificates'] }).ok,
      (log: AppLog) => refusalOf(() => log.rollBack('shop')) === 'accepted',
    ];
    const results = restorations.map((restore) => {
      const log = new AppLog();
      // A guard does not restore a check that would take the last backend out of service, so none is in service.
      const open = appOf('shop', { backends: [{ address: '127.0.0.1:1', state: 'maintenance' }] });
      store(log, 'key', 'one', name === 'is disallowed' ? {} : of('shop'));
      store(log, 'cookie', 'c'.repeat(40), of('shop'));
      const { revision } = log.apply({ ...open, ...sender });
      const last = log.apply(open, { guard }).revision;
      interfere(log);
      return restore(log, revision, last);
    });
    expect(results).toEqual([isAccepted, isAccepted, isAccepted]);
  });
});

it('moves secrets, permissions and the history to the new name of an app, and back if that is undone', () => {
  const log = new AppLog();
  store(log, 'own', 'one', of('shop'));
  store(log, 'lent', 'one', { ownership: { allow: ['shop'] } });
  const { revision } = log.apply(appOf('shop'));
  const renaming = log.apply(appOf('store', { hosts: ['shop.test'], renamedFrom: 'shop' }), { guard });
  expect(ownersIn(log)).toEqual({ own: 'store', lent: 'cluster + shop + store' });
  expect(historyOfApp(log.state, 'store').map((each) => each.revision)).toEqual([renaming.revision, revision]);
  abort(log, renaming);
  expect(ownersIn(log)['own']).toBe('shop');
});

describe('after the deletion of an app', () => {
  const scope = { apps: ['shop'], hosts: ['*'], backends: [] };
  const createToken = (log: AppLog, name: string) =>
    log.must({ type: 'token.create', name, hash: '0'.repeat(64), role: null, scope, expiresAt: null });

  function start() {
    const log = new AppLog();
    createToken(log, 'old');
    for (const name of ['named', 'other']) store(log, name, 'one', of('shop'));
    store(log, 'lent', 'one', { ownership: { allow: ['shop'] } });
    log.apply(appOf('shop'));
    log.delete('shop');
    log.wait(1_000);
    return log;
  }

  it.for([
    ['the same token', () => undefined],
    ['a newer token', (log: AppLog) => createToken(log, 'new')],
    ['no token left', (log: AppLog) => log.must({ type: 'token.revoke', name: 'old' })],
  ] as const)("starts afresh with an admin's file if the app has %s, but not with a rollback", ([, changeTeam]) => {
    const [log, restored] = [start(), start()];
    for (const each of [log, restored]) changeTeam(each);
    store(log, 'fresh', 'one', of('shop'));
    const result = log.apply(appOf('shop', login('named')));
    expect(warningsOf(result)).toContain('the secret named of the deleted app shop goes to the cluster');
    expect(ownersIn(log)).toEqual({ named: 'cluster + shop', other: 'cluster', lent: 'cluster', fresh: 'shop' });
    expect(log.state.apps.get('shop')?.versions).toMatchObject([{ revision: result.revision }]);
    restored.rollBack('shop');
    expect(ownersIn(restored)).toEqual({ named: 'shop', other: 'shop', lent: 'cluster + shop' });
  });

  it('passes on no secret or permission of an app without a token, and keeps the history of one that has left none', () => {
    const log = new AppLog();
    store(log, 'own', 'one', of('shop'));
    store(log, 'lent', 'one', { ownership: { allow: ['blog'] } });
    for (const app of ['shop', 'blog', 'wiki']) {
      log.apply(appOf(app));
      log.delete(app);
      log.apply(appOf(app));
    }
    expect(ownersIn(log)).toEqual({ own: 'cluster', lent: 'cluster' });
    expect(log.state.apps.get('wiki')?.versions).toHaveLength(2);
  });
});

it('counts each app that gets a certificate as its user, and shows a team no other certificate for its hosts', async () => {
  const log = new AppLog();
  const [offered, wide] = [await certificateOf('offered', '*.a.test'), await certificateOf('wide', '*.b.test')];
  const listener = { name: 'https', port: 443, protocol: 'https', tls: { certificates: ['offered'] } };
  log.applyCluster({ certificates: [offered], listeners: [listener] });
  log.apply(appOf('taker', { hosts: ['taker.a.test'] }));
  log.must({ type: 'resource.put', kind: 'certificate', name: 'wide', value: wide, ...of('lender') });
  log.apply(appOf('lender', { hosts: ['lender.b.test'], certificate: 'wide' }));
  log.apply(appOf('borrower', { hosts: ['borrower.b.test'], certificate: 'wide' }));
  log.apply(appOf('blog', { hosts: ['blog.b.test'], acme: ACME }));
  expect(Object.fromEntries(listOwnedItems(log.state).map(({ name, usingApps }) => [name, usingApps]))).toEqual({
    offered: ['taker'],
    wide: ['borrower', 'lender'],
    'blog-b-test': ['blog'],
  });
  const team = new Holdings(log.state, { apps: ['taker', 'blog'] });
  expect(['offered', 'wide'].map((name) => team.getsCertificate(name))).toEqual([true, false]);
});

describe('the upgrade', () => {
  function start() {
    const log = new AppLog(LEVEL_OF.itemOwners - 1);
    const teamOf = (name: string, apps: string[]) => {
      const scope = { apps, hosts: ['*'], backends: [] };
      log.must({ type: 'token.create', name, hash: '0'.repeat(64), role: null, scope, expiresAt: null });
      return { author: `apps@${name}` };
    };
    const finish = () => {
      log.announce('n1', FEATURE_LEVEL);
      log.must({ type: 'features.raise', level: FEATURE_LEVEL });
    };
    return { log, team: teamOf('a', ['shop', 'blog', 'new-*']), finish };
  }

  it('records the owners that apply during it, and changes no configuration', async () => {
    const { log, team, finish } = start();
    for (const name of ['shared', 'lost', 'unused']) store(log, name, 'one', team);
    store(log, 'company', 'one');
    log.must({
      type: 'resource.put',
      kind: 'certificate',
      name: 'bought',
      value: await certificateOf('bought', 'shop.test'),
    });
    const filters = (...names: string[]) => names.flatMap((name) => login(name).filters);
    log.apply(appOf('shop', { filters: filters('shared', 'company'), certificate: 'bought' }));
    log.apply([appOf('blog', login('shared')), appOf('alien', { filters: filters('shared', 'lost') })]);
    const expected = {
      shared: 'blog + alien + shop',
      lost: 'cluster + alien',
      unused: 'shop',
      company: 'cluster + shop',
      bought: 'cluster + shop',
    };
    expect(ownersIn(log)).toEqual(expected);
    const { revision } = log.state.meta;
    finish();
    expect([ownersIn(log), log.state.meta.revision, log.state.scopedItems.size]).toEqual([expected, revision, 0]);
    expect(new Holdings(log.state, { apps: ['shop'] }).has('secret', 'unused')).toBe(false);
    log.apply(appOf('new-one', login('unused')));
    expect(ownersIn(log)['unused']).toBe('new-one');
  });

  it.for([
    ['an admin', 'cluster'],
    ['the team', 'shop'],
  ])('gives an unused secret of a deleted app that %s has created again to: %s', ([creator, owner]) => {
    const { log, team, finish } = start();
    store(log, 'old', 'one', team);
    log.apply(appOf('shop', login('old')), team);
    log.delete('shop', team);
    log.apply(appOf('shop'), creator === 'the team' ? team : {});
    store(log, 'new', 'one', team);
    finish();
    expect(ownersIn(log)).toEqual({ old: owner, new: 'shop' });
  });

  it("lets no pending guard give a team the admin's value, and returns a deleted secret to its team", () => {
    const { log, team, finish } = start();
    store(log, 'key', 'of the admin');
    remove(log, 'key', { guard });
    const taking = store(log, 'key', 'of the team', { ...team, guard });
    store(log, 'own', 'one', team);
    const deletion = remove(log, 'own', { ...team, guard });
    finish();
    expect([abort(log, taking), abort(log, deletion)]).toEqual(['undo-failed', 'undone']);
    expect(ownersIn(log)).toEqual({ key: 'shop', own: 'shop' });
  });
});
