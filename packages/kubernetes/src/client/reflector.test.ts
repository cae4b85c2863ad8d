/** Tests that the cache recovers from every kind of broken watch, and loses no object meanwhile. */
import { expect, it, onTestFinished } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cache } from '../cache.ts';
import { COLLECTIONS } from '../kinds.ts';
import type { Kind } from '../translator.ts';
import type { Timing } from './api-client.ts';
import { Reflector } from './reflector.ts';
import { ScriptedServer } from './testing/scripted-server.ts';

async function reflect(kind: Kind, timing: Partial<Timing> = {}, prepare?: (server: ScriptedServer) => void) {
  const server = await ScriptedServer.start();
  const { plural } = COLLECTIONS[kind];
  for (const name of 'abc') server.change(plural, 'ADDED', { metadata: { name } });
  prepare?.(server);
  const errors: (string | null)[] = [];
  const cache: Cache = new Cache(({ type }) => type === 'error' && errors.push(cache.error));
  const abort = new AbortController();
  void new Reflector(server.client(timing), COLLECTIONS[kind], cache.sink(kind)).run(abort.signal);
  onTestFinished(() => abort.abort());
  const names = (): string => cache.list(kind).reduce((all, { metadata }) => all + metadata.name, '');
  const watching = (expected: string) => waitFor(expected, () => names() === expected && server.isWatched(plural));
  return { server, cache, errors, names, watching };
}

it('lists all pages, applies events, and resumes an ended watch from its last bookmark', async () => {
  const { server, watching, errors } = await reflect('Service');
  await watching('abc');
  server.change('services', 'ADDED', { metadata: { name: 'd' } });
  server.change('services', 'DELETED', { metadata: { name: 'a' } });
  server.emit('services', { type: 'BOOKMARK', object: { metadata: { resourceVersion: '77' } } });
  server.endWatches();
  await watching('bcd');
  expect(server.requests.map(({ url }) => url.searchParams.get('resourceVersion'))).toEqual([null, null, '3', '77']);
  expect(errors).toEqual([]);
});

it('lists again after 410 without reporting an error, and keeps unchanged objects identical', async () => {
  const { server, cache, watching, errors } = await reflect('Service');
  await watching('abc');
  const unchanged = cache.get('Service', undefined, 'b');
  server.change('services', 'DELETED', { metadata: { name: 'a' } }, { unannounced: true });
  server.emit('services', { type: 'ERROR', object: { code: 410, message: 'too old resource version' } });
  await watching('bc');
  expect(cache.get('Service', undefined, 'b')).toBe(unchanged);
  expect(errors).toEqual([]);
});

it('replaces a connection that drops all bytes', async () => {
  const { server, watching, errors } = await reflect('Service', { pingMs: 300 });
  await watching('abc');
  server.freeze();
  server.change('services', 'ADDED', { metadata: { name: 'd' } });
  await watching('abcd');
  expect(errors.slice(-2)).toEqual([expect.stringContaining('did not respond within 300 ms'), null]);
});

it('replaces a watch that hangs on a connection that still responds to PINGs', async () => {
  const { server, watching, errors } = await reflect('Service', { watchMs: 1, requestMs: 300 });
  await watching('abc');
  server.change('services', 'ADDED', { metadata: { name: 'd' } }, { unannounced: true });
  await watching('abcd');
  expect(errors.slice(-2)).toEqual([expect.stringContaining('did not finish its response'), null]);
});

it.each([
  ['the second page fails', (url: URL) => (url.searchParams.has('continue') ? 500 : undefined)],
  ['access is denied', () => 403],
  ['a starting server does not know the kind', (url: URL) => (url.pathname === '/readyz' ? 500 : 404)],
])('keeps all objects and reports the error if %s', async (_, statusOf) => {
  const { server, cache, names, watching } = await reflect('HTTPRoute');
  await watching('abc');
  server.intercept = ({ url }) => statusOf(url);
  server.disconnect();
  await waitFor('the error', () => cache.error?.includes('scripted'));
  expect(names()).toBe('abc');
  server.intercept = () => undefined;
  await waitFor('the recovery', () => cache.error === null);
});

it.each([500, 200])('keeps the objects of a kind that is denied while /readyz responds with %i', async (ready) => {
  const { server, cache, names, watching } = await reflect('RouteFilter');
  await watching('abc');
  server.intercept = ({ url }) => ({ readyz: ready, routefilters: 403 })[url.pathname.split('/').at(-1)!];
  server.disconnect();
  await waitFor('the error', () => cache.error?.includes(ready === 200 ? 'permission' : 'status 500'));
  expect([names(), cache.isDenied('RouteFilter')]).toEqual(['abc', ready === 200]);
});

it('finds a kind that is installed later, in an older version', async () => {
  const { server, cache, watching, errors } = await reflect('TLSRoute', {}, (starting) => {
    starting.intercept = ({ url }) => (url.pathname === '/readyz' ? undefined : 404);
  });
  await waitFor('several attempts', () => server.requests.length > 10);
  server.intercept = ({ url }) => (url.pathname.includes('v1alpha2') ? undefined : 404);
  await watching('abc');
  expect([cache.apiOf('TLSRoute'), errors]).toEqual(['/apis/gateway.networking.k8s.io/v1alpha2', []]);
});

it('keeps only the certificates and passwords of Secrets', async () => {
  const { server, cache, watching } = await reflect('Secret');
  await watching('abc');
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': 'hunter2' };
  const metadata = { name: 'd', annotations, managedFields: ['hunter2'] };
  const data = { 'tls.crt': 'Y2VydA==', alice: btoa('$apr1$salt$hash') };
  server.change('secrets', 'ADDED', { metadata, data: { ...data, empty: null, database: 'hunter2' } });
  await watching('abcd');
  expect(cache.get('Secret', undefined, 'd')).toMatchObject({ data });
  expect(JSON.stringify(cache.list('Secret'))).not.toContain('hunter2');
});
