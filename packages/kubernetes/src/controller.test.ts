/** Tests what the Kubernetes thread sends to the reconciler and writes to the API server, and when. */
import type { Update } from '@flotilla/controlplane/provider';
import { expect, it, onTestFinished } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { type Received, ScriptedServer } from './client/testing/scripted-server.ts';
import { Controller } from './controller.ts';
import { COLLECTIONS, KINDS } from './kinds.ts';
import { endpointsOf } from './services/endpoints.ts';
import type { Translator } from './translator.ts';

const service = (name: string, fields: object = {}) => ({ metadata: { name, namespace: 'shop' }, ...fields });
const slice = (name: string, address: string) => ({
  metadata: { name, namespace: 'shop', labels: { 'kubernetes.io/service-name': name } },
  addressType: 'IPv4',
  ports: [{ port: 80 }],
  endpoints: [{ addresses: [address] }],
});

/** Gives each Service a pool and a status, warns about the one named `odd`, and throws if one is named `bug`. */
const translate: Translator = (objects) => {
  const services = objects.list('Service');
  const names = services.map(({ metadata }) => metadata.name);
  if (names.includes('bug')) throw new Error('unexpected input');
  return {
    resources: names.map((name) => ({ kind: 'pool', name, object: name, value: {} })),
    endpointSources: names.map((name) => ({ pool: name, namespace: 'shop', service: name, portName: '' })),
    updates: () =>
      services.map((object) => {
        const warnings = object.metadata.name === 'odd' ? [{ reason: 'Odd', message: 'It is odd.' }] : [];
        return { kind: 'Service', object, status: { isServed: true, absent: undefined }, warnings };
      }),
  };
};

async function start(services: readonly ReturnType<typeof service>[], intercept?: ScriptedServer['intercept']) {
  const server = await ScriptedServer.start();
  for (const object of services) server.change('services', 'ADDED', object);
  if (intercept !== undefined) server.intercept = intercept;
  const updates: Update[] = [];
  const warnings: string[] = [];
  const counts = { translations: 0 };
  const counted: Translator = (...input) => {
    counts.translations++;
    return translate(...input);
  };
  const controller = new Controller({
    client: server.client(),
    code: { translators: { Services: counted }, endpointsOf },
    options: { controllerName: 'flotilla.dev/controller', isDefault: false, targets: 'pods' },
    report: (report) => (report.type === 'update' ? updates.push(report.update) : warnings.push(report.message)),
  });
  onTestFinished(() => controller.close());
  let read = 0;
  return {
    server,
    warnings,
    counts,
    next: () => waitFor('an update', () => updates[read]).finally(() => read++),
    watching: () => waitFor('all watches', () => KINDS.every((kind) => server.isWatched(COLLECTIONS[kind].plural))),
    commit: (sequence = updates.length) => controller.applied({ outcome: { rejected: [], addresses: {} }, sequence }),
    writes: (): Received[] => server.requests.filter(({ method }) => method !== 'GET'),
  };
}

it('sends no resources before every kind is listed', async () => {
  const { server, next } = await start([service('a')], ({ url }) =>
    url.pathname.endsWith('secrets') ? 403 : undefined,
  );
  expect(await next()).toEqual({ type: 'error', message: 'cannot watch Secret objects: scripted (status 403)' });
  const attemptsCount = (): number => server.requests.filter(({ url }) => url.pathname.endsWith('secrets')).length;
  await waitFor('the watch of Services', () => server.isWatched('services'));
  server.change('services', 'ADDED', service('b'));
  const before = attemptsCount();
  await waitFor('several more attempts', () => attemptsCount() > before + 2);
  server.intercept = () => undefined;
  // A complete update also clears the error, so the separate notice is sent only if its timer fires first.
  const first = await next();
  const update = first.type === 'error' && first.message === null ? await next() : first;
  expect(update).toMatchObject({ type: 'complete', resources: { length: 4 } });
});

it('sends only differences, and runs no translator for a change of endpoints', async () => {
  const { server, next, watching, counts } = await start([service('a'), service('b')]);
  await Promise.all([next(), watching()]);
  server.change('endpointslices', 'ADDED', slice('b', '10.244.0.1'));
  const value = [{ address: '10.244.0.1:80', state: 'ready' }];
  const resources = [{ kind: 'endpoints', name: 'b', object: 'Service shop/b', value }];
  expect(await next()).toEqual({ type: 'changed', resources, removed: [] });
  server.change('endpointslices', 'DELETED', slice('b', '10.244.0.1'));
  expect(await next()).toMatchObject({ resources: [{ name: 'b', value: [] }] });
  expect(counts.translations).toBe(1);
  server.change('services', 'DELETED', service('a'));
  const removed = ['pool', 'endpoints'].map((kind) => ({ kind, name: 'a' }));
  expect(await next()).toEqual({ type: 'changed', resources: [], removed });
});

it('removes nothing while a translator throws, and still updates endpoints', async () => {
  const { server, next, watching } = await start([service('a'), service('bug')]);
  const error = { type: 'error', message: expect.stringContaining('cannot translate Services: unexpected input') };
  expect(await next()).toEqual(error);
  await watching();
  server.change('services', 'DELETED', service('bug'));
  expect(await next()).toMatchObject({ type: 'complete' });
  server.change('services', 'ADDED', service('bug'));
  expect(await next()).toEqual(error);
  server.change('endpointslices', 'ADDED', slice('a', '10.244.0.1'));
  expect(await next()).toMatchObject({ resources: [{ kind: 'endpoints', name: 'a' }], removed: [] });
});

it('writes only the statuses that differ, once, and only after their resources are committed', async () => {
  const { server, next, watching, commit, writes } = await start([service('same', { status: { isServed: true } })]);
  await Promise.all([next(), watching()]);
  server.change('services', 'ADDED', service('odd'));
  await next();
  commit(1);
  server.change('services', 'ADDED', service('odd'));
  server.change('services', 'ADDED', service('z'));
  await next();
  expect(writes()).toEqual([]);
  commit();
  await waitFor('the writes', () => writes().length === 3);
  server.change('services', 'ADDED', service('zz'));
  await next();
  commit();
  await waitFor('the last write', () => writes().some(({ url }) => url.pathname.includes('zz')));
  const paths = writes().map(({ url }) => url.pathname.replace('/api/v1/namespaces/shop/', ''));
  expect(paths).toEqual(['services/odd/status', 'services/z/status', 'events', 'services/zz/status']);
  expect(writes()[0]?.body).toEqual([
    { op: 'replace', path: '/metadata/resourceVersion', value: '3' },
    { op: 'add', path: '/status', value: { isServed: true } },
  ]);
});

it('repeats a failed write, but not one that conflicts with a newer version', async () => {
  const failures = [503, 429];
  const { next, commit, writes, warnings } = await start([service('a'), service('b')], ({ method, url }) => {
    if (method === 'GET') return undefined;
    return url.pathname.includes('/a/') ? 409 : failures.shift();
  });
  await next();
  commit();
  await waitFor('the third attempt', () => writes().length >= 4);
  expect(writes().map(({ url }) => url.pathname.split('/').at(-2))).toEqual(['a', 'b', 'b', 'b']);
  expect(warnings[0]).toBe('cannot write the status of Service shop/b, and will try again: scripted (status 503)');
});

it('translates a changed status only after its own writes have finished', async () => {
  const services = Array.from({ length: 300 }, (_, at) => service(`s${at}`));
  const { server, next, watching, commit, counts } = await start(services);
  await Promise.all([next(), watching()]);
  server.change('ingresses', 'ADDED', service('web'));
  await waitFor('a translation for the new object', () => counts.translations === 2);
  const seen: number[] = [];
  server.intercept = ({ method }) => {
    if (method === 'PATCH' && seen.push(counts.translations) === 1)
      server.change('ingresses', 'ADDED', service('web', { status: { isServed: true } }));
    return undefined;
  };
  commit();
  await waitFor('a translation for the status', () => counts.translations === 3);
  expect(seen).toEqual(services.map(() => 2));
});
