/** Which changes of a colleague survive the next file, and which need a decision. */
import { beforeEach, describe, expect, it } from 'vitest';
import { AppLog } from '../testing/app-log.ts';
import { ACME, appOf, backendOf, certificateOf, refusalOf, routesOf } from '../testing/samples.ts';

const [first, renewed, third, other] = await Promise.all([
  certificateOf('own', 'shop.test'),
  certificateOf('own', 'shop.test'),
  certificateOf('own', 'shop.test'),
  certificateOf('own', 'other.test'),
]);
const GUARD = { guard: { confirmWithinMs: 60_000 } };
const shop = (fields: object = {}) => appOf('shop', fields);
const backends = (fields: object) => ({ backends: [{ address: '127.0.0.1:1', ...fields }] });
const EXTRA = { match: { pathPrefix: '/api/v2' }, respond: { status: 200 } };

let log: AppLog;
let revision: number;
beforeEach(() => {
  log = new AppLog();
  ({ revision } = log.apply(shop()));
});

const setBackend = (fields: object) => log.must({ type: 'backend.set', pool: 'shop', id: '127-0-0-1-1', ...fields });
function addRoute(): void {
  const value = { ...EXTRA, match: { ...EXTRA.match, host: 'shop.test' } };
  log.must({ type: 'resource.put', kind: 'route', listener: 'http', name: 'extra', value });
}
const algorithm = () => log.state.pools.get('shop')?.algorithm;
const filtersOf = () => routesOf(log).map(({ filters = [] }) => filters.map(({ type }) => type).join());

describe('operational values', () => {
  it('keeps a state unless the file has changed it or exact is set', () => {
    setBackend({ state: 'draining' });
    expect(log.apply(shop({ algorithm: 'random' })).kept).toEqual(['pools.shop.backends.127-0-0-1-1.state']);
    log.apply(shop(backends({ state: 'maintenance' })));
    expect(backendOf(log)?.state).toBe('maintenance');
    setBackend({ state: 'enabled' });
    expect(log.apply(shop(backends({ state: 'maintenance' }))).changed).toBe(false);
    log.apply(shop(backends({ state: 'maintenance' })), { exact: true });
    expect(backendOf(log)?.state).toBe('maintenance');
  });

  it('keeps a renewed certificate unless the file has another, and restores it in a rollback', () => {
    const pem = () => log.state.certificates.get('own')?.certPem;
    log.apply(shop({ certificates: [first] }));
    log.must({ type: 'resource.put', kind: 'certificate', name: 'own', value: renewed });
    expect(log.apply(shop({ certificates: [first], algorithm: 'random' })).kept).toEqual(['certificates.own']);
    expect([pem(), log.describe('shop').isEdited]).toEqual([renewed.certPem, false]);
    log.apply(shop({ certificates: [third] }));
    log.rollBack('shop');
    expect([pem(), algorithm()]).toEqual([renewed.certPem, 'random']);
  });

  it('restores the certificate of an earlier host in a rollback', () => {
    log.apply(shop({ certificates: [first] }));
    log.apply(shop({ hosts: ['other.test'], certificates: [other] }), { changeApps: 'shop' });
    log.rollBack('shop');
    expect(log.state.certificates.get('own')).toMatchObject(first);
  });

  it('keeps maintenance on new routes, without touching edits, other apps or the filter of the file', () => {
    const own = { filters: [{ type: 'maintenance', when: { pathPrefix: '/old' } }] };
    log.apply([shop(own), appOf('blog')]);
    setBackend({ weight: 7 });
    log.setMaintenance('shop', { except: ['10.0.0.0/8'] });
    log.setMaintenance('shop', { retryAfterMs: 1_000 });
    log.apply(shop({ ...own, routes: [EXTRA] }), { edits: 'merge' });
    expect(filtersOf()).toEqual(['maintenance,maintenance', 'maintenance,maintenance', '']);
    expect(log.describe('shop')).toMatchObject({ isInMaintenance: true, edits: [{ after: 7 }] });
    log.setMaintenance('shop', null);
    expect([filtersOf(), backendOf(log)?.weight]).toEqual([['maintenance', 'maintenance', ''], 7]);
  });
});

it.for([{}, { acme: ACME }])(
  'changes nothing if a file that has ordered certificates is applied again: %j',
  (fields) => {
    const file = appOf('shop', { hosts: ['shop.example.com', 'www.example.com'], ...fields });
    log.apply(file, { changeApps: 'shop' });
    expect(log.apply(file)).toMatchObject({ changed: false, apps: [{ change: 'unchanged' }] });
  },
);

describe('other edits', () => {
  it('need a decision, unless the file agrees with them', () => {
    setBackend({ weight: 7 });
    addRoute();
    expect(
      refusalOf(() => log.apply(shop()))
        .split('\n')
        .slice(1),
    ).toEqual([
      'app: hosts.http://shop.test.routes[/api/v2] was added',
      'app: pools.shop.backends.127-0-0-1-1.weight was changed',
    ]);
    log.apply(shop({ ...backends({ weight: 7 }), routes: [EXTRA] }));
    expect(log.describe('shop').isEdited).toBe(false);
  });

  it('stay in a merge with the changes of the file, and go with overwrite', () => {
    setBackend({ weight: 7 });
    addRoute();
    const file = shop({ backends: ['127.0.0.1:1', '127.0.0.1:2'], routes: [{ match: { path: '/new' } }] });
    log.apply(file, { edits: 'merge' });
    expect([backendOf(log)?.weight, log.state.pools.get('shop')?.backends.length, routesOf(log).length]).toEqual([
      7, 2, 3,
    ]);
    log.apply(file, { edits: 'overwrite' });
    expect([backendOf(log)?.weight, routesOf(log).length]).toEqual([100, 2]);
  });

  it.for<[string, object]>([
    ['changes the same value', backends({ weight: 8 })],
    ['removes what was edited', { backends: ['127.0.0.1:2'] }],
    ['adds a filter that the added route would lack', { filters: [{ type: 'deny', when: { method: 'PUT' } }] }],
    ['moves the routes to another port', { httpPort: 8080 }],
  ])('cannot be merged with a file that %s', ([, fields]) => {
    setBackend({ weight: 7 });
    addRoute();
    expect(refusalOf(() => log.apply(shop(fields), { edits: 'merge' }))).toContain('was changed by both');
  });

  it('are never hidden by a merge', () => {
    addRoute();
    const file = shop({ routes: [{ match: { pathPrefix: '/api' } }] });
    const outcome = refusalOf(() => log.apply(file, { edits: 'merge' }));
    expect(outcome === 'accepted' ? routesOf(log)[0]?.name : outcome).toMatch(/^extra$|changed by both/);
  });
});

describe('rollbacks and guards', () => {
  const next = shop({ algorithm: 'random' });

  it.for(['app', 'configuration'])('makes the file that a rollback of the %s undid need a decision', (kind) => {
    log.apply(next);
    if (kind === 'app') log.rollBack('shop');
    else log.must({ type: 'config.rollback', revision });
    expect(log.describe('shop').app).not.toHaveProperty('algorithm');
    expect(refusalOf(() => log.apply(next))).toContain('pools.shop.algorithm was changed');
    log.apply(shop());
    log.apply(next);
  });

  it('repeats a rollback to a revision without effect, even if that version is the oldest one stored', () => {
    for (let weight = 1; weight <= 5; weight++) log.apply(shop(backends({ weight })));
    expect([1, 2].map(() => log.rollBack('shop', revision).changed)).toEqual([true, false]);
    expect(backendOf(log)?.weight).toBe(100);
    expect(refusalOf(() => log.rollBack('shop', 1))).toContain('no stored version');
  });

  it('does not count what a guard has undone as an edit, also after further changes', () => {
    log.apply(next, GUARD);
    const second = log.apply(shop({ algorithm: 'maglev' }), GUARD);
    log.must({ type: 'guard.abort', revision: second.revision });
    expect(log.describe('shop')).toMatchObject({ revision, isEdited: false });
    const guarded = log.apply(next, GUARD);
    const later = shop({ algorithm: 'random', slowStartMs: 5_000 });
    log.apply(later);
    log.must({ type: 'guard.abort', revision: guarded.revision });
    expect([algorithm() === 'random', log.describe('shop').isEdited]).toEqual([false, false]);
    log.apply(later);
    expect(algorithm()).toBe('random');
  });

  it('forgets removed apps beyond a limit once the history cannot restore them', () => {
    log.isChecked = false;
    log.apply(Array.from({ length: 120 }, (_, at) => appOf(`a${at}`)));
    log.must({ type: 'config.replace', document: {} });
    log.apply(shop());
    expect(log.state.apps.size).toBe(121);
    for (let weight = 1; weight <= 1_000; weight++) setBackend({ weight });
    log.delete('shop');
    expect(log.state.apps.size).toBe(100);
  });
});
