/** Tests that an import declares the routes that a cluster would otherwise refuse. */
import { expect, it } from 'vitest';
import { Draft } from '../translation/draft.ts';
import { declarePublicRoutes } from './public-routes.ts';

it('declares only the routes that serve a backend without the rule of another host', () => {
  const draft = new Draft();
  const routes = [
    { match: { host: 'admin.test' }, pool: 'shop', filters: [{ type: 'basic-auth' as const, users: 'staff' }] },
    { match: { host: 'shop.test' }, pool: 'shop' },
    { match: { host: 'blog.test' }, pool: 'blog' },
  ];
  draft.listeners.push({ name: 'web', port: 80, protocol: 'http', routes });
  declarePublicRoutes(draft);
  expect(draft.listeners[0]!.routes!.map((route) => route.public)).toEqual([undefined, true, undefined]);
  expect(draft.comments.get(routes[1]!)).toEqual([expect.stringContaining('http://admin.test/')]);
});

it('declares more routes than a cluster compares in one write', () => {
  const draft = new Draft();
  const routes = Array.from({ length: 1_200 }, (_, at) => ({
    match: { host: `s${at}.test` },
    pool: 'shop',
    filters: [{ type: 'deny' as const, when: { pathPrefix: `/private-${at}` } }],
  }));
  draft.listeners.push({ name: 'web', port: 80, protocol: 'http', routes });
  declarePublicRoutes(draft);
  expect(draft.listeners[0]!.routes!.filter((route) => !route.public)).toEqual([]);
});
