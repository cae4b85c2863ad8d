/** Tests that a new route takes effect or is refused, also before the cluster has the feature level to place it. */
import { expect, it } from 'vitest';
import { LEVEL_OF } from '@flotilla/shared';
import type { Draft } from '../../host/cluster-host.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { checkSingleRoute } from './route-warnings.ts';

const SITE = { match: { host: 'shop.test' }, pool: 'api' };
const ADMIN = { match: { pathPrefix: '/admin' }, pool: 'api' };
const BLOCK = { match: { host: 'shop.test', pathPrefix: '/admin' }, respond: { status: 403 } };
const BLOCK_EVERYWHERE = { ...BLOCK, match: { pathPrefix: '/admin' } };

function listenerWith(level: number, routes: readonly object[]) {
  const log = new TestLog(level);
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

const BEFORE_PLACEMENT = LEVEL_OF.routePlacement - 1;

it.each([
  ['a rule behind its site', [SITE], BLOCK, '?before=shop.test'],
  ['a rule for all hosts behind a site', [SITE], BLOCK_EVERYWHERE, '?before=shop.test'],
  ['a rule behind a named route', [{ ...ADMIN, name: 'admin' }], BLOCK, '?before=admin'],
  ['a rule behind a route without a name or host', [ADMIN], BLOCK, 'whole configuration'],
  [
    'a rule behind a site whose host has several routes',
    [{ ...SITE, match: { ...SITE.match, path: '/' } }, SITE],
    BLOCK,
    'whole configuration',
  ],
])('refuses to append %s, and places it once the level allows', (_what, routes, added, remedy) => {
  expect(() => listenerWith(BEFORE_PLACEMENT, routes)(added)).toThrow(
    expect.objectContaining({ code: 'CONFLICT', hint: expect.stringContaining(remedy) }),
  );
  expect(listenerWith(LEVEL_OF.routePlacement, routes)(added)).toBe(routes.length - 1);
});

it('accepts a route with a position, its later changes, and a route that nothing hides', () => {
  const put = listenerWith(BEFORE_PLACEMENT, [SITE]);
  expect([put(BLOCK, { before: 'shop.test' }), put(BLOCK_EVERYWHERE)]).toEqual([0, 0]);
  expect(listenerWith(BEFORE_PLACEMENT, [SITE])({ ...SITE, match: { host: 'blog.test' } })).toBe(1);
});
