/** Tests the cost of finding the routes of a host. `site-names.test.ts` in the package `node` tests the results. */
import { expect, test } from 'vitest';
import { configuredSnapshot } from '../testing/configured-proxy.ts';
import { hostRoutes } from './host-routes.ts';

test('compiles no routes of other hosts, because the control thread repeats the lookup after each change', () => {
  const routes = ['a.test', 'b.test'].map((host) => ({ match: { host }, respond: { status: 200 } }));
  const listener = configuredSnapshot({ routes }).listeners[0]!;
  const read = new Set<string | null>();
  const watched = listener.routes.map((route) => ({
    ...route,
    get action() {
      read.add(route.match.host);
      return route.action;
    },
  }));
  expect(hostRoutes({ ...listener, routes: watched }, 'b.test').routes).toHaveLength(1);
  expect([...read]).toEqual(['b.test']);
});
