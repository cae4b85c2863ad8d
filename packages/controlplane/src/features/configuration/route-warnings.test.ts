/** Tests that a new route takes effect, and that every kind of change warns about a backend that it opens. */
import { expect, it } from 'vitest';
import type { Draft } from '../../host/cluster-host.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { accessWarnings, checkSingleRoute, plannedRouteWarnings, writtenRouteWarnings } from './route-warnings.ts';
import { planConfigCommand } from './state/config-commands.ts';
import type { ConfigCommand, PlannedOk } from './state/plan-result.ts';

const SITE = { match: { host: 'shop.test' }, pool: 'api' };
const ADMIN = { match: { pathPrefix: '/admin' }, pool: 'api' };
const BLOCK = { match: { host: 'shop.test', pathPrefix: '/admin' }, respond: { status: 403 } };
const BLOCK_EVERYWHERE = { ...BLOCK, match: { pathPrefix: '/admin' } };

function listenerWith(routes: readonly object[]) {
  const log = new TestLog();
  log.join('n1');
  const document = { listeners: [{ name: 'web', port: 80, protocol: 'http', routes }], pools: [{ name: 'api' }] };
  expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
  /** Returns the position of the route. */
  return (value: object, options: { before?: string } = {}): number => {
    const draft = { type: 'resource.put', kind: 'route', listener: 'web', name: 'new', value, ...options } as const;
    checkSingleRoute(log.state, draft as Draft, true);
    expect(log.run(draft)).toMatchObject({ ok: true });
    return log.state.listeners.get('web')!.routes.findIndex(({ name }) => name === 'new');
  };
}

it.each([
  ['a rule that would be hidden by its site', [SITE], BLOCK],
  ['a rule for all hosts that would be hidden by a site', [SITE], BLOCK_EVERYWHERE],
  ['a rule that would be hidden by a named route', [{ ...ADMIN, name: 'admin' }], BLOCK],
  ['a rule that would be hidden by a route without a name or host', [ADMIN], BLOCK],
  [
    'a rule that would be hidden by a site whose host has several routes',
    [{ ...SITE, match: { ...SITE.match, path: '/' } }, SITE],
    BLOCK,
  ],
])('finds an effective position for %s', (_what, routes, added) => {
  expect(listenerWith(routes)(added)).toBe(routes.length - 1);
});

it('accepts a route with a position, its later changes, and a route that nothing hides', () => {
  const put = listenerWith([SITE]);
  expect([put(BLOCK, { before: 'shop.test' }), put(BLOCK_EVERYWHERE)]).toEqual([0, 0]);
  expect(listenerWith([SITE])({ ...SITE, match: { host: 'blog.test' } })).toBe(1);
});

const WWW = { match: { host: 'www.test' }, pool: 'api' };
const BLOG = { match: { host: 'blog.test' }, pool: 'blog' };
const SHARED = { id: 'b1', address: '10.0.0.1:80' };
const documentWith = (...routes: object[]) => ({
  listeners: [{ name: 'web', port: 80, protocol: 'http', routes: [BLOCK, SITE, BLOG, ...routes] }],
  pools: [
    { name: 'api', backends: [SHARED] },
    { name: 'blog', backends: [{ id: 'b1', address: '10.0.0.2:80' }] },
  ],
});
const put = (kind: string, name: string, value: object, more = {}) => ({
  type: 'resource.put',
  kind,
  name,
  value,
  ...more,
});

it.each<[string, string, (revision: number) => object]>([
  ['a document', 'listeners[0].routes[3]', () => ({ type: 'config.replace', document: documentWith(WWW) })],
  ['a rollback', 'listeners[0].routes[3]', (revision) => ({ type: 'config.rollback', revision })],
  ['a listener', 'routes[0]', () => put('listener', 'other', { port: 81, protocol: 'http', routes: [SITE] })],
  ['a route', 'routes[3]', () => put('route', 'www.test', WWW, { listener: 'web' })],
  ['a pool', 'listeners[0].routes[2]', () => put('pool', 'blog', { backends: [SHARED] })],
  ['a backend', 'listeners[0].routes[2]', () => put('backend', 'b1', SHARED, { pool: 'blog' })],
])('warns in the dry run and the write of %s that opens a backend, despite later writes', (_what, path, draftOf) => {
  const log = new TestLog();
  log.join('n1');
  const write = (draft: object): number => {
    expect(log.run(draft as Draft)).toMatchObject({ ok: true, changed: true });
    return log.state.meta.revision;
  };
  const draft = draftOf(write({ type: 'config.replace', document: documentWith(WWW) })) as Draft;
  write({ type: 'config.replace', document: documentWith() });
  const message = expect.stringContaining('/admin without the response 403 that has protected the same backend');
  const { plan } = planConfigCommand(log.state, { v: 1, ...draft } as ConfigCommand) as PlannedOk;
  expect(plannedRouteWarnings(log.state, draft, plan)).toEqual([{ path, message }]);
  expect(accessWarnings(log.state, plan)).toEqual([{ path: expect.stringMatching(/^listeners/), message }]);
  const revision = write(draft);
  const undone = write({ type: 'config.replace', document: documentWith() });
  write({ type: 'config.replace', document: {} });
  expect(writtenRouteWarnings(log.state, draft, revision)).toEqual([{ path, message }]);
  expect(writtenRouteWarnings(log.state, draft, undone)).toEqual([]);
});

it('warns of a pool that lists an address which a protected pool has found through DNS', () => {
  const log = new TestLog();
  log.join('n1');
  const { listeners, pools } = documentWith();
  const found = { name: 'api', discover: { name: 'api.test', port: 80 } };
  log.run({ type: 'config.replace', document: { listeners, pools: [found, pools[1]] } });
  const items = [{ address: SHARED.address, priority: 0, weight: 0 }];
  log.run({ type: 'discovery.put', pool: 'api', source: 'address api.test 80 auto', items, fault: '' });
  const command = { v: 1, ...put('backend', 'b1', SHARED, { pool: 'blog' }) } as ConfigCommand;
  const { plan } = planConfigCommand(log.state, command) as PlannedOk;
  expect(accessWarnings(log.state, plan)).toMatchObject([{ message: expect.stringContaining('blog.test/admin') }]);
});
