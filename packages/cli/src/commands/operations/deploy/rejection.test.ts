/** Tests when a deployment rejects a release, and which servers then leave service, against a model of the API. */
import { describe, expect, it } from 'vitest';
import { breakPages, deploy } from '../../../testing/model-deployment.ts';
import { type ModelBackend, PoolModel } from '../../../testing/pool-model.ts';

describe('probes', () => {
  it('never takes out a second server for a broken release, and continues with an accepted change', async () => {
    const model = await PoolModel.start('web/a web/b');
    const command = (server: ModelBackend): void => void (server.status = 404);
    const rejected = { error: expect.stringContaining('--accept /'), during: ['a: web/a'], after: 'web/a' };
    expect(await deploy(model, { command })).toMatchObject(rejected);
    expect(await deploy(model, { command })).toMatchObject(rejected);
    expect(await deploy(model, { command, accept: ['/'] })).toMatchObject({ error: null, after: '' });
  });

  it('shows the URL of a failed page, but stores neither its path nor its query', async () => {
    const model = await PoolModel.start('web/a web/b');
    const { error } = await deploy(model, { command: breakPages, probe: ['/share/TOKEN?key=TOKEN'] });
    expect(error).toContain('/share/TOKEN?key=TOKEN');
    expect(model.reasons).toEqual([expect.stringContaining('gets status 404')]);
    expect(model.reasons[0]).not.toMatch(/share|TOKEN/);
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
    expect(await deploy(model, { command })).toMatchObject({
      error: null,
      during: ['a: web/a', 'b: web/b'],
      after: '',
    });
  });

  it('never enables a server that fails its check after the command', async () => {
    const model = await PoolModel.start('web/a web/b');
    const result = await deploy(model, { command: (server) => void (server.verdict = 'down') });
    const error = expect.stringContaining('the check of pool web fails');
    expect(result).toMatchObject({ error, during: ['a: web/a'], after: 'web/a' });
    expect(model.get('web/a').enabledSince).toBe(0);
  });

  it('does not excuse a broken page because a deployed server fails it too', async () => {
    const model = await PoolModel.start('web/a web/b');
    const command = ({ id }: ModelBackend): void => {
      if (id === 'b') for (const backend of model.backends) backend.status = 500;
    };
    expect((await deploy(model, { command })).error).toContain('the previous release did better');
  });
});

describe('real requests', () => {
  it.each(['down', 'ejected'] as const)('stops if a server that it has deployed is %s', async (verdict) => {
    const model = await PoolModel.start('web/a web/b web/c');
    const command = ({ id }: ModelBackend): void => void (id === 'b' && (model.get('web/a').verdict = verdict));
    expect(await deploy(model, { command })).toMatchObject({
      error: expect.stringContaining('web/a has failed since its deployment'),
      during: ['a: web/a', 'b: web/b'],
      after: 'web/a web/b',
    });
  });

  it('demands real requests from a server whose release they have failed before', async () => {
    const model = await PoolModel.start('web/a web/b web/c');
    const eject = ({ id }: ModelBackend): void => void (id === 'b' && (model.get('web/a').verdict = 'ejected'));
    await deploy(model, { command: eject });
    model.get('web/a').verdict = 'up';
    const error = expect.stringContaining('too few have arrived');
    expect(await deploy(model)).toMatchObject({ error, during: ['a: web/a web/b'], after: 'web/b' });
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
});

describe('the result', () => {
  it('fails with --require-healthy if there was no traffic, unless --check has passed', async () => {
    const model = await PoolModel.start('web/a web/b');
    const error = expect.stringContaining('deployed, but unproven');
    expect(await deploy(model, { requireHealthy: true })).toMatchObject({ error, during: { length: 2 }, after: '' });
    expect(await deploy(model, { requireHealthy: true, check: 'true' })).toMatchObject({ error: null });
  });

  it('does not excuse errors because a server of an earlier --only has them too, and gives no advice to accept them', async () => {
    const model = await PoolModel.start('web/a web/b web/c');
    model.releases.set('web/a', { deployment: 9, release: 'previous', installedBy: 9 });
    model.load = ({ id, enabledSince }) => (id === 'a' || enabledSince > 0 ? { 'server-error': 30 } : { success: 10 });
    const { error } = await deploy(model, { only: ['b'] });
    expect(error).toContain('requests to b failed');
    expect(error).not.toContain('--accept');
  });
});

describe('the rest of a rejected release', () => {
  const breakAt =
    (id: string) =>
    (server: ModelBackend): void =>
      void (server.id === id && breakPages(server));

  it('leaves with the worse server if half of the pool remains, and returns with a fix', async () => {
    const model = await PoolModel.start('web/a web/b web/c web/d');
    const error = expect.stringContaining('In maintenance: web/b, web/a.');
    expect(await deploy(model, { command: breakAt('b') })).toMatchObject({ error, after: 'web/a web/b' });
    const fixed = await deploy(model, { command: (server) => void (server.status = 200) });
    expect(fixed).toMatchObject({ error: null, after: '' });
    expect(fixed.during).toEqual(['a: web/a web/b', 'b: web/b', 'c: web/c', 'd: web/d']);
    expect(model.isClean).toBe(true);
    expect(model.deployments).toEqual(['rejected', 'deployed']);
  });

  it.each([
    ['less than half of the pool', 'c', 1, 'web/a, web/b stay'],
    ['less than --min-in-service', 'b', 3, 'web/a stays'],
  ])('stays and is named if %s would remain', async (_, id, minInService, staying) => {
    const model = await PoolModel.start('web/a web/b web/c web/d');
    expect(await deploy(model, { command: breakAt(id), minInService })).toMatchObject({
      error: expect.stringContaining(`${staying} enabled with this release`),
      after: `web/${id}`,
    });
  });

  it('stays if only one server does not come back', async () => {
    const model = await PoolModel.start('web/a web/b web/c web/d');
    const command = (server: ModelBackend): void => void (server.id === 'b' && (server.verdict = 'down'));
    expect(await deploy(model, { command })).toMatchObject({
      error: expect.stringMatching(/^timed out/),
      after: 'web/b',
    });
  });
});
