/** Tests the headers that `expose` gives to the health check of a site. */
import type { Document } from '@flotilla/shared/apps';
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { expose as exposeAt, stored } from '../testing/expose.ts';
import type { Site } from './place-site.ts';

type Options = Partial<Omit<Site, 'to'>> & { readonly to?: string };

const EMPTY: Document = { listeners: [], pools: [], certificates: [{ name: 'one', ...CERTIFICATE_ONE }] };
const HTTPS = { certificate: 'one' };

const expose = (document: Document, host: string, { to = ':3000', ...options }: Options = {}): Document =>
  exposeAt(document, host, to, options).document;

const checksOf = ({ pools }: Document): string[] =>
  pools.map(({ health }) => [health?.host, ...Object.values(health?.headers ?? {}).toSorted()].join(' '));

function withHealth(document: Document, fields: object): Document {
  return stored({
    ...document,
    pools: document.pools.map((pool) => ({ ...pool, health: { ...pool.health, ...fields } })),
  });
}

it('sends the name and scheme of each site, also once it has HTTPS', () => {
  const both = expose(expose(EMPTY, 'a.test'), 'b.test', HTTPS);
  expect(checksOf(both)).toEqual(['a.test a.test http', 'b.test b.test https']);
  expect(checksOf(expose(both, 'a.test', HTTPS))).toEqual(['a.test a.test https', 'b.test b.test https']);
  expect(checksOf(expose(EMPTY, '*.a.test', HTTPS))).toEqual([' https']);
});

it('adds headers to an earlier check only if the check or the scheme changes', () => {
  const plain = withHealth(expose(EMPTY, 'a.test'), { headers: undefined });
  const secure = withHealth(expose(plain, 'a.test', HTTPS), { headers: undefined });
  expect(expose(secure, 'a.test', HTTPS)).toEqual(secure);
  expect(checksOf(expose(secure, 'a.test', { ...HTTPS, to: ':3001' }))).toEqual(['a.test']);
  expect(checksOf(expose(secure, 'a.test', { ...HTTPS, healthPath: '/up' }))).toEqual(['a.test a.test https']);
  expect(checksOf(expose(plain, 'a.test', HTTPS))).toEqual(['a.test a.test https']);
});

it.each([{ host: 'status.internal' }, { port: 8008 }, { protocol: 'tcp' }])('keeps the check %j', (fields) => {
  const document = withHealth(expose(EMPTY, 'a.test'), { headers: undefined, ...fields });
  expect(expose(document, 'a.test', HTTPS).pools).toEqual(document.pools);
});

it('keeps headers that were set by hand', () => {
  const document = withHealth(expose(EMPTY, 'a.test'), { headers: { 'x-forwarded-proto': 'https', 'X-A': 'b' } });
  expect(checksOf(expose(document, 'a.test', { healthPath: '/up' }))).toEqual(['a.test a.test b https']);
});

it('gives the copy of a shared pool the check of its own site', () => {
  const first = expose(EMPTY, 'a.test');
  const [listener] = first.listeners;
  const routes = [...listener!.routes, { match: { host: 'b.test' }, pool: 'a-test' }];
  const shared = stored({ ...first, listeners: [{ ...listener, routes }] });
  expect(expose(shared, 'b.test', HTTPS).pools).toEqual(shared.pools);
  const copied = expose(shared, 'b.test', { ...HTTPS, to: ':3001' });
  expect(checksOf(copied)).toEqual(['a.test a.test http', 'b.test b.test https']);
});

it('gives a check without a host the one to which the route rewrites requests', () => {
  const first = withHealth(expose(EMPTY, 'a.test'), { headers: undefined, host: null });
  const [listener] = first.listeners;
  const routes = listener!.routes.map((route) => ({ ...route, rewrite: { host: 'app.internal' } }));
  const rewriting = stored({ ...first, listeners: [{ ...listener, routes }] });
  const checked = expose(rewriting, 'a.test', { healthPath: '/up' });
  expect(checksOf(checked)).toEqual(['app.internal a.test http']);
  expect(checksOf(expose(checked, 'a.test', HTTPS))).toEqual(['app.internal a.test https']);
});
