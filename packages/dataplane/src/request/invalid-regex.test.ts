/** Tests stored regular expressions that this version cannot compile, although validation once accepted them. */
import type { ListenerInput, RoutingSnapshot } from '@flotilla/shared';
import { createLogger } from '@flotilla/shared/runtime';
import { expect, test } from 'vitest';
import { configuredSnapshot, send, startApp, startConfiguredProxy } from '../testing/configured-proxy.ts';

type Route = NonNullable<ListenerInput['routes']>[number];

const APP = { pool: 'app' };
const BROKEN = { pathPrefix: '/a', pathRegex: 'BROKEN' };
const NEGATED = { pathPrefix: '/a', not: [{ headerRegex: { x: 'BROKEN' } }] };
const MARK = { type: 'headers', request: { set: { x: '%{0}' } } } as const;

test.each<[string, Route, number]>([
  ['a route', { ...APP, match: BROKEN, filters: [MARK] }, 503],
  ['an exception of a route', { ...APP, match: NEGATED }, 503],
  ['an access filter', { ...APP, filters: [{ type: 'deny', when: BROKEN }] }, 500],
  [
    'an exception of another filter',
    { ...APP, filters: [{ ...MARK, request: { set: { x: '1' } }, when: NEGATED }] },
    500,
  ],
])('refuses only the requests that depend on an invalid expression in %s, and logs it', async (name, route, status) => {
  const app = await startApp();
  const logged: Error[] = [];
  const log = createLogger({ level: 'silent', nodeId: 'test', thread: 'proxy-0' });
  log.warn = (fields: unknown) => void logged.push((fields as { err: Error }).err);
  const options = { pools: { app: app.port }, context: { log } };
  const proxy = await startConfiguredProxy({ routes: [] }, options);
  // Each expression is logged once per thread, so the cases need different ones.
  const pattern = `(?=${name})`;
  const stored = JSON.stringify(configuredSnapshot({ routes: [route, APP] }, options)).replace('BROKEN', pattern);
  proxy.replace(JSON.parse(stored) as RoutingSnapshot);
  expect((await send(proxy.port, '/a')).status).toBe(status);
  for (const target of ['/%61/x', '/a%2Fx', '//x/a', '/b']) await send(proxy.port, target);
  expect(app.seen.map(({ url }) => url)).toEqual(['/b']);
  expect(logged[0]?.message).toContain(`"${pattern}" is not a valid regular expression`);
});
