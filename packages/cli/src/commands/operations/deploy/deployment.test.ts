/** Tests the states in which a deployment leaves the backends of several pools, against a model of the API. */
import { expect, it } from 'vitest';
import { type ModelBackend, PoolModel } from '../../../testing/pool-model.ts';
import type { DeployOptions } from './context.ts';
import { Deployment } from './deployment.ts';

interface Scenario extends Partial<DeployOptions> {
  /** Returns the exit code, by default 0. */
  readonly command?: (server: ModelBackend) => number | undefined | void;
  readonly checkpoint?: () => void;
}

async function deploy(model: PoolModel, { command, checkpoint = () => undefined, ...options }: Scenario = {}) {
  /** The states of all backends during each command. */
  const during: string[] = [];
  const locked = new Set<string>();
  const deployment = new Deployment({
    client: model.client,
    format: 'table',
    pool: 'web',
    options: { minInService: 1, parallel: 1, timeout: 0, ...options },
    checkpoint,
    lock: (pools) => Promise.resolve(pools.forEach((pool) => locked.add(pool))),
    runCommand: ({ FLOTILLA_BACKEND = '' }, onRun) => {
      onRun();
      during.push(`${FLOTILLA_BACKEND}: ${model.outOfService}`);
      return Promise.resolve(command?.(model.get(`web/${FLOTILLA_BACKEND}`)) ?? 0);
    },
  });
  const error = await deployment.run().then(
    () => null,
    ({ message }: Error) => message,
  );
  return { error, during, after: model.outOfService, locked: [...locked] };
}

it('takes a server out of all its pools, and keeps the states that an operator has set there', async () => {
  const model = await PoolModel.start('web/a web/b web/c api/a api/b api/c api/d');
  model.get('api/b').state = 'draining';
  model.get('api/c').state = 'maintenance';
  expect(await deploy(model)).toEqual({
    error: null,
    during: ['a: web/a api/a api/b(draining) api/c', 'b: web/b api/b api/c', 'c: web/c api/b(draining) api/c'],
    after: 'api/b(draining) api/c',
    locked: ['api', 'web'],
  });
});

it('refuses a server that another pool cannot spare', async () => {
  const model = await PoolModel.start('web/a web/b api/a api/z');
  model.get('api/z').state = 'maintenance';
  const result = await deploy(model);
  expect(result).toMatchObject({ error: expect.stringContaining('pool api has 0 in service'), during: [] });
  expect(result.after).toBe('api/z');
});

it.each([
  ['web/a web/b api/a', 1],
  ['web/a web/b web/c api/a api/b', 2],
])('deploys %s, although the other pool is too small to keep %d in service', async (targets, minInService) => {
  expect(await deploy(await PoolModel.start(targets), { minInService })).toMatchObject({ error: null, after: '' });
});

it('restores a server in all pools if it is interrupted before the command', async () => {
  const model = await PoolModel.start('web/a web/b api/a api/b');
  const checkpoint = (): void => {
    if (model.get('api/a').state === 'maintenance') throw new Error('interrupted');
  };
  expect(await deploy(model, { checkpoint })).toMatchObject({ error: 'interrupted', during: [], after: '' });
  expect(model.leases.size).toBe(0);
});

it.each([
  [200, ''],
  [500, 'web/a'],
])('after an interruption, restores a finished server only if it is sound (status %d)', async (status, after) => {
  let isInterrupted = false;
  const command = (server: ModelBackend): void => {
    server.status = status;
    isInterrupted = true;
  };
  const checkpoint = (): void => {
    if (isInterrupted) throw new Error('interrupted');
  };
  const result = await deploy(await PoolModel.start('web/a web/b'), { command, checkpoint });
  expect(result).toMatchObject({ error: 'interrupted', after });
});

it('deploys one server alone and then several, and restores the sound ones of a batch that fails', async () => {
  const model = await PoolModel.start('web/a web/b web/c web/d web/e');
  const result = await deploy(model, { parallel: 3, command: ({ id }) => Number(id === 'c') });
  expect(result).toMatchObject({ error: expect.stringContaining('exited with 1 for web/c'), after: 'web/c' });
  expect(result.during.slice(0, 2)).toEqual(['a: web/a', 'b: web/b web/c web/d']);
});

it('never takes out a second server for a broken release, and continues with an accepted change', async () => {
  const model = await PoolModel.start('web/a web/b');
  const command = (server: ModelBackend): void => void (server.status = 404);
  const rejected = { error: expect.stringContaining('--accept /'), during: ['a: web/a'], after: 'web/a' };
  expect(await deploy(model, { command })).toMatchObject(rejected);
  expect(await deploy(model, { command })).toMatchObject(rejected);
  expect(await deploy(model, { command, accept: ['/'] })).toMatchObject({ error: null, after: '' });
});

it("keeps a pool's only server enabled, and does not take its broken release as the next baseline", async () => {
  const model = await PoolModel.start('web/a');
  const broken = { minInService: 0, command: (server: ModelBackend): void => void (server.status = 404) };
  const rejected = { error: expect.stringContaining('web/a stays enabled'), after: '' };
  expect(await deploy(model, broken)).toMatchObject(rejected);
  expect(await deploy(model, broken)).toMatchObject(rejected);
});

it('continues if the old servers now fail a page too, and deploys a fix to a pool that is down', async () => {
  const model = await PoolModel.start('web/a web/b');
  const failAll = (): void => model.backends.forEach((backend) => (backend.status = 500));
  expect(await deploy(model, { command: failAll, timeout: 10_000 })).toMatchObject({ error: null, after: '' });
  for (const backend of model.backends) backend.verdict = 'down';
  const command = (server: ModelBackend): void => void Object.assign(server, { verdict: 'up', status: 200 });
  expect(await deploy(model, { command })).toMatchObject({ error: null, during: ['a: web/a', 'b: web/b'], after: '' });
});

it('enables a replica again, and leaves the primary until after a switchover', async () => {
  const model = await PoolModel.start('web/a web/b', { protocol: 'http', path: '/primary' });
  Object.assign(model.get('web/b'), { verdict: 'down', failure: 'other-role' });
  const error = expect.stringContaining('Switch over to another server, and repeat with --only a');
  expect(await deploy(model)).toMatchObject({ error, during: ['b: web/b'], after: '' });
});

it('deploys without probes on older nodes, but not a pool whose replicas would look dead', async () => {
  const web = await PoolModel.start('web/a web/b');
  const database = await PoolModel.start('web/a web/b', { protocol: 'redis', role: 'master' });
  for (const model of [web, database]) model.hasProbes = false;
  expect(await deploy(web)).toMatchObject({ error: null, during: ['a: web/a', 'b: web/b'], after: '' });
  expect(await deploy(database)).toMatchObject({
    error: expect.stringContaining('only the master passes'),
    during: [],
  });
});

it.each(['down', 'ejected'] as const)('stops if a server that it has deployed is %s', async (verdict) => {
  const model = await PoolModel.start('web/a web/b web/c');
  const command = ({ id }: ModelBackend): void => void (id === 'b' && (model.get('web/a').verdict = verdict));
  expect(await deploy(model, { command })).toMatchObject({
    error: expect.stringContaining('web/a has failed since its deployment'),
    during: ['a: web/a', 'b: web/b'],
    after: 'web/a',
  });
});

it('continues if a server fails that it has not deployed yet', async () => {
  const model = await PoolModel.start('web/a web/b web/c');
  const command = ({ id }: ModelBackend): void => void (model.get('web/c').verdict = id === 'b' ? 'down' : 'up');
  expect(await deploy(model, { command })).toMatchObject({ error: null, during: { length: 3 }, after: '' });
});

it('follows a replaced server, skips one that vanishes in its drain, and deploys one that is added', async () => {
  const model = await PoolModel.start('web/a web/b web/c api/b api/z');
  const command = ({ id }: ModelBackend): void => {
    if (id === 'a') model.replace('web/a', 'web/x');
    if (id === 'c') model.add('web/y');
  };
  const checkpoint = (): void => void (model.outOfService.includes('web/b') && model.remove('web/b'));
  expect(await deploy(model, { command, checkpoint })).toMatchObject({
    error: null,
    during: ['a: web/a', 'c: web/c', 'y: web/y'],
    after: '',
  });
});

it('recognizes a replacement that has the address of a server which was replaced before', async () => {
  const model = await PoolModel.start('web/a web/b');
  const command = ({ id }: ModelBackend): void => void model.replace(`web/${id}`, id === 'a' ? 'web/x' : 'web/a');
  expect(await deploy(model, { command })).toMatchObject({ error: null, during: { length: 2 }, after: '' });
});

it('takes out a replacement that is worse, and restores the other pools of a server that has none', async () => {
  const model = await PoolModel.start('web/a web/b');
  const replace = (): void => void (model.replace('web/a', 'web/x').status = 500);
  expect(await deploy(model, { command: replace })).toMatchObject({ during: ['a: web/a'], after: 'web/x' });
  const shared = await PoolModel.start('web/a web/b api/a api/b');
  const result = await deploy(shared, { command: () => shared.remove('web/a') });
  expect(result).toMatchObject({ error: expect.stringContaining('has left the pool'), after: '' });
});

it('demands real requests from a server whose release they have failed before', async () => {
  const model = await PoolModel.start('web/a web/b web/c');
  const eject = ({ id }: ModelBackend): void => void (id === 'b' && (model.get('web/a').verdict = 'ejected'));
  await deploy(model, { command: eject });
  model.get('web/a').verdict = 'up';
  const error = expect.stringContaining('too few have arrived');
  expect(await deploy(model)).toMatchObject({ error, during: ['a: web/a'] });
  expect(await deploy(model, { accept: ['errors'] })).toMatchObject({ error: null, after: '' });
});

it('restores the last old server if its sessions fail on the deployed one', async () => {
  const model = await PoolModel.start('web/a web/b');
  model.load = ({ id }) => {
    const hasMoved = model.get('web/b').state === 'maintenance';
    return id === 'a' ? { 'server-error': hasMoved ? 3 : 0 } : { success: hasMoved ? 0 : 10 };
  };
  const error = expect.stringContaining('requests to a failed');
  expect(await deploy(model, { watch: 0 })).toMatchObject({ error, during: ['a: web/a'], after: 'web/a' });
});

it('keeps the last old server if the release crashes after it has served well', async () => {
  const model = await PoolModel.start('web/a web/b');
  let servedCount = 0;
  model.load = (backend) => {
    if (backend.id === 'a' && backend.enabledSince > 0 && ++servedCount > 10) backend.verdict = 'down';
    return { success: 10 };
  };
  const error = expect.stringContaining('web/a has failed since its deployment');
  expect(await deploy(model)).toMatchObject({ error, during: ['a: web/a'], after: 'web/a' });
});

it('keeps the last old server for --watch, although the release has already served enough requests', async () => {
  const model = await PoolModel.start('web/a web/b');
  const commandsAtMs: number[] = [];
  model.load = () => ({ success: 10 });
  const command = (): void => void commandsAtMs.push(performance.now());
  expect(await deploy(model, { command, watch: 4_000 })).toMatchObject({ error: null });
  expect(commandsAtMs[1]! - commandsAtMs[0]!).toBeGreaterThanOrEqual(4_000);
});

it('rejects a release that fails real requests on the last server, which no further step follows', async () => {
  const model = await PoolModel.start('web/a web/b');
  model.load = ({ id, enabledSince }) => (id === 'b' && enabledSince > 0 ? { 'server-error': 30 } : { success: 30 });
  const error = expect.stringContaining('requests to b failed');
  expect(await deploy(model, { watch: 0 })).toMatchObject({ error, during: { length: 2 }, after: 'web/b' });
});

it('never enables a server that fails its check after the command', async () => {
  const model = await PoolModel.start('web/a web/b');
  const result = await deploy(model, { command: (server) => void (server.verdict = 'down') });
  const error = expect.stringContaining('the check of pool web fails');
  expect(result).toMatchObject({ error, during: ['a: web/a'], after: 'web/a' });
  expect(model.get('web/a').enabledSince).toBe(0);
});

it('does not even drain a server that its pool cannot spare', async () => {
  const model = await PoolModel.start('web/a web/b');
  const situations = new Set<string>();
  model.onRequest = () => void situations.add(model.outOfService);
  expect((await deploy(model, { minInService: 2 })).error).toContain('--min-in-service is 2');
  expect([...situations]).toEqual(['']);
});

it('restores a server if the other one fails during its drain', async () => {
  const model = await PoolModel.start('web/a web/b');
  model.onRequest = () => void (model.get('web/a').state === 'draining' && (model.get('web/b').verdict = 'down'));
  const error = expect.stringContaining('the pool has 0 in service');
  expect(await deploy(model)).toMatchObject({ error, during: [], after: '' });
});

it('waits for open requests before it runs the command', async () => {
  const model = await PoolModel.start('web/a web/b');
  let openCount = 6;
  model.usage = ({ state }) => ({ idle: state !== 'enabled' && (openCount = Math.max(0, openCount - 1)) === 0 });
  expect(await deploy(model, { only: ['a'], command: () => openCount })).toMatchObject({ error: null, after: '' });
});

it('does not run the command if a node has not confirmed the maintenance', async () => {
  const model = await PoolModel.start('web/a web/b');
  const pending = { node: 'n2', status: 'pending', open: null, othersInService: null, reason: '' } as const;
  model.usage = ({ state }) => ({ nodes: state === 'maintenance' ? [pending] : [] });
  const error = expect.stringContaining('web/a may still get requests');
  expect(await deploy(model)).toMatchObject({ error, during: [], after: '' });
});

it('skips backends that are out of service unless --only names them, and always those of weight 0', async () => {
  const model = await PoolModel.start('web/a web/b web/c web/d web/e');
  model.get('web/a').state = 'draining';
  model.get('web/b').state = 'maintenance';
  model.get('web/c').weight = 0;
  const deployed: string[] = [];
  const command = ({ id }: ModelBackend): void => void deployed.push(id);
  expect(await deploy(model, { command })).toMatchObject({ error: null, after: 'web/a(draining) web/b' });
  expect(await deploy(model, { command, only: ['b', 'c'] })).toMatchObject({ error: null, after: 'web/a(draining)' });
  expect(deployed).toEqual(['d', 'e', 'b']);
});

it('does not excuse a broken page because a deployed server fails it too', async () => {
  const model = await PoolModel.start('web/a web/b');
  const command = ({ id }: ModelBackend): void => {
    if (id === 'b') for (const backend of model.backends) backend.status = 500;
  };
  expect((await deploy(model, { command })).error).toContain('the previous release did better');
});

it('leaves a server in maintenance if an operator takes it over during its command', async () => {
  const model = await PoolModel.start('web/a web/b');
  const result = await deploy(model, { only: ['a'], command: () => model.leases.clear() });
  expect(result.after).toBe('web/a');
});

const breakPages = (server: ModelBackend): void => void (server.status = 404);
const markersOf = ({ leases }: PoolModel): string[] => [...leases.values()].filter((text) => /unfinished/.test(text));

it('keeps the last old server as the baseline, at whichever write the previous run was killed', async () => {
  const model = await PoolModel.start('web/a web/b api/a api/b');
  const kills: (() => void)[] = [];
  let isNearCommand = false;
  model.onRequest = (method, path) => {
    // The leases are rewritten directly before a command, which from then on may have run.
    isNearCommand ||= model.get('web/b').state === 'maintenance' && method === 'DELETE';
    const isWrite = method !== 'GET' && !path.endsWith('/probe');
    if (isWrite && model.get('web/a').status === 404 && !isNearCommand) kills.push(model.save());
  };
  expect(await deploy(model, { command: breakPages, accept: ['/'] })).toMatchObject({ error: null });
  expect(model.leases.size).toBe(0);
  delete model.onRequest;
  const situations = new Set<string>();
  for (const restore of kills) {
    restore();
    situations.add(model.outOfService);
    expect(await deploy(model, { command: breakPages })).toMatchObject({
      error: expect.stringContaining('b responds with status 200'),
      during: ['a: web/a api/a'],
      after: 'web/a api/a',
    });
  }
  expect([...situations]).toEqual(expect.arrayContaining(['', 'web/b(draining) api/b(draining)', 'web/b api/b']));
});

it('begins with the servers of an interrupted run, also a replacement, and does not mark them unfinished', async () => {
  const model = await PoolModel.start('web/a web/b');
  const command = (): void => void model.replace('web/a', 'web/x');
  const checkpoint = (): void => {
    if (model.get('web/b').state !== 'enabled') throw new Error('interrupted');
  };
  expect(await deploy(model, { command, checkpoint })).toMatchObject({ error: 'interrupted', after: '' });
  expect(markersOf(model)).toEqual([]);
  expect(await deploy(model)).toMatchObject({ error: null, during: ['x: web/x', 'b: web/b'], after: '' });
});

it('compares with the pages from before a failed run if no old server is left', async () => {
  const model = await PoolModel.start('web/a web/b');
  const command = (server: ModelBackend): number => {
    breakPages(server);
    return Number(server.id === 'b');
  };
  await deploy(model, { command, accept: ['/'] });
  const error = expect.stringContaining('the previous release did better');
  expect(await deploy(model)).toMatchObject({ error, during: ['b: web/b'] });
});

it('keeps the marker of a server that DNS omits until the timeout', async () => {
  const model = await PoolModel.start('web/a web/b');
  model.discovers = true;
  const result = await deploy(model, { command: () => model.remove('web/a') });
  expect(result.error).toContain('web/a is no longer listed, and stays in maintenance if it returns');
  expect(markersOf(model)).toHaveLength(1);
});

it.each([
  ['keeps the marker of a rejected', true, 1],
  ['removes the marker of a sound', false, 0],
])('%s server that DNS drops before its command', async (_, isRejected, count) => {
  const model = await PoolModel.start('web/a web/b web/c');
  model.discovers = true;
  if (isRejected) await deploy(model, { command: breakPages });
  model.onRequest = (method, path) => {
    if (method !== 'GET' && path.includes('/leases/')) model.remove('web/a');
  };
  expect(await deploy(model)).toMatchObject({ error: null, during: { length: 2 } });
  expect(markersOf(model)).toHaveLength(count);
});

it('enables a sound server that DNS lists again just before its marker is removed', async () => {
  const model = await PoolModel.start('web/a web/b api/a api/b');
  model.discovers = true;
  const absent = model.get('api/a');
  const command = ({ id }: ModelBackend): void => {
    if (id !== 'a') return;
    model.remove('api/a');
    model.onRequest = (_, path) => {
      if (path.endsWith('/api/backends/a') && !model.backends.includes(absent)) model.backends.push(absent);
    };
  };
  expect(await deploy(model, { command })).toMatchObject({ error: null, after: '' });
  expect(model.backends).toContain(absent);
});
