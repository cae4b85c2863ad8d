/** Tests that the guards of apps on shared listeners are independent of each other. */
import { beforeEach, expect, it } from 'vitest';
import { readConfig } from '../configuration/state/index.ts';
import { AppLog } from './testing/app-log.ts';
import { appOf, certificateOf, namesIn, routesOf } from './testing/samples.ts';

const GUARD = { guard: { confirmWithinMs: 60_000 } };
const secure = async (name: string, host = `${name}.test`, certificate = name) =>
  appOf(name, { hosts: [host], certificates: [await certificateOf(certificate, host)] });
const [shop, blog, wild] = [await secure('shop'), await secure('blog'), await secure('wild', '*.test')];
const renamed = await secure('shop', 'store.test', 'store');

let log: AppLog;
beforeEach(() => {
  log = new AppLog();
});

function abort({ revision }: { readonly revision: number }, kept: readonly string[] = []): void {
  log.must({ type: 'guard.abort', revision });
  expect(log.state.guards.get(String(revision))).toMatchObject({ status: 'undone', kept });
}

const presented = () => log.state.listeners.get('https')?.tls?.certificates;
const hosts = () => routesOf(log, 'https').map(({ match }) => match.host);

it('restores a certificate, also as the default, after another app has added one', () => {
  log.apply(shop);
  const change = log.apply(renamed, { ...GUARD, changeApps: 'shop' });
  log.apply(blog);
  abort(change);
  expect([presented(), log.describe('shop').isEdited]).toEqual([['shop', 'blog'], false]);
});

it('undoes the creation of an app whose listeners another has joined', () => {
  const change = log.apply(shop, GUARD);
  log.apply(blog);
  abort(change);
  expect([hosts(), namesIn(log, 'pools'), namesIn(log, 'certificates')]).toEqual([['blog.test'], ['blog'], ['blog']]);
});

it.each(['first', 'last'])('undoes two creations, beginning with the %s, and leaves nothing', (start) => {
  const before = readConfig(log.state);
  const changes = [log.apply(shop, GUARD), log.apply(blog, GUARD)];
  for (const change of start === 'first' ? changes : changes.toReversed()) abort(change);
  expect(readConfig(log.state)).toEqual(before);
});

it.each(['first', 'last'])('undoes the deletions of all apps, beginning with the %s', (start) => {
  log.apply([shop, blog]);
  const changes = [log.delete('shop', GUARD), log.delete('blog', GUARD)];
  expect(namesIn(log, 'listeners')).toEqual([]);
  for (const change of start === 'first' ? changes : changes.toReversed()) abort(change);
  expect(['shop', 'blog'].map((name) => log.describe(name).isEdited)).toEqual([false, false]);
});

it.each(['http', 'name'])('leaves a guard alone whose values merely contain the name of app %s', async (name) => {
  log.apply([shop, await secure(name)]);
  const changes = [log.delete('shop', GUARD), log.delete(name, GUARD)];
  abort(changes[1]!);
  expect(log.names).toEqual([name]);
  abort(changes[0]!);
});

it('removes an HTTPS listener that only the undone app still uses', () => {
  log.apply(shop);
  const change = log.apply(blog, GUARD);
  log.delete('shop');
  abort(change);
  expect(presented()).toBeUndefined();
});

it('restores a deleted app after the undo of another has removed the listeners', () => {
  log.apply(shop);
  const changes = [log.apply(blog, GUARD), log.delete('shop', GUARD)];
  for (const change of changes) abort(change);
  expect([hosts(), presented(), log.describe('shop').isEdited]).toEqual([['shop.test'], ['shop'], false]);
});

it('keeps the only certificate of a listener that another site needs', () => {
  const change = log.apply(shop, GUARD);
  const value = { match: { host: 'other.test' }, respond: { status: 200 } };
  log.must({ type: 'resource.put', kind: 'route', listener: 'https', name: 'other', value });
  abort(change, ['listeners.https.tls.certificates.shop', 'certificates.shop']);
  expect([hosts(), namesIn(log, 'pools')]).toEqual([['other.test'], []]);
});

it('restores a host ahead of a wildcard that came since', () => {
  log.apply(shop);
  const change = log.delete('shop', GUARD);
  log.apply(wild);
  abort(change);
  expect(hosts()).toEqual(['shop.test', '*.test']);
});

it('restores a wildcard behind a host that came since', async () => {
  log.apply(wild);
  log.apply(await secure('other', 'other.example'));
  const change = log.delete('wild', GUARD);
  log.apply(shop);
  abort(change);
  expect(hosts()).toEqual(['other.example', 'shop.test', '*.test']);
});

it('restores no route of a host that another app has taken', () => {
  const routes = [{ match: { pathPrefix: '/old' }, respond: { status: 410 } }];
  log.apply(appOf('shop', { hosts: ['shop.test', 'blog.test'], routes }));
  const { revision } = log.apply(appOf('shop', { routes, algorithm: 'maglev' }), GUARD);
  log.apply(appOf('blog'));
  log.must({ type: 'guard.abort', revision });
  expect(log.state.guards.get(String(revision))?.status).toBe('undone');
  expect(log.describe('blog').isEdited).toBe(false);
});

it('restores a deleted app after the creation of another was rolled back', () => {
  log.apply(shop);
  const change = log.delete('shop', GUARD);
  log.apply(blog);
  log.must({ type: 'config.rollback', revision: change.revision });
  abort(change);
  expect([hosts(), presented()]).toEqual([['shop.test'], ['shop']]);
});

it('does not bring back a listener that an operator has deleted', () => {
  log.apply([shop, blog]);
  const { revision } = log.delete('shop', GUARD);
  log.must({ type: 'resource.delete', kind: 'listener', name: 'https' });
  log.must({ type: 'guard.abort', revision });
  expect([namesIn(log, 'listeners'), routesOf(log).length]).toEqual([['http'], 2]);
});
