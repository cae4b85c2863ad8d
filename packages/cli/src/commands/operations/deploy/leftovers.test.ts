/** Tests what a stopped deployment leaves behind and how the next one continues, against a model of the API. */
import { describe, expect, it } from 'vitest';
import { deployMarker, RELEASE_RECORD } from '@flotilla/shared';
import { deployLeaseName } from '@flotilla/shared/runtime';
import { breakPages, deploy } from '../../../testing/model-deployment.ts';
import { type ModelBackend, PoolModel } from '../../../testing/pool-model.ts';

describe('interruptions', () => {
  it('restores a server in all pools if it is interrupted before the command', async () => {
    const model = await PoolModel.start('web/a web/b api/a api/b');
    const checkpoint = (): void => {
      if (model.get('api/a').state === 'maintenance') throw new Error('interrupted');
    };
    expect(await deploy(model, { checkpoint })).toMatchObject({ error: 'interrupted', during: [], after: '' });
    expect(model.isClean).toBe(true);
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

  it('keeps the last old server as the baseline, at whichever write the previous run was killed', async () => {
    const model = await PoolModel.start('web/a web/b api/a api/b');
    const kills: (() => void)[] = [];
    let isNearCommand = false;
    model.onRequest = (method, path) => {
      // The release is recorded directly before a command, which from then on may have run.
      const isRecorded = model.releases.get('web/b')?.release === 'new';
      isNearCommand ||= model.get('web/b').state === 'maintenance' && isRecorded;
      const isWrite = method !== 'GET' && !path.endsWith('/probe');
      if (isWrite && model.get('web/a').status === 404 && !isNearCommand) kills.push(model.save());
    };
    expect(await deploy(model, { command: breakPages, accept: ['/'] })).toMatchObject({ error: null });
    expect(model.isClean).toBe(true);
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
    expect(model.holdCount).toBe(0);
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
});

describe('backends from DNS', () => {
  it('keeps the hold of a server that DNS omits until the timeout', async () => {
    const model = await PoolModel.start('web/a web/b');
    model.discovers = true;
    const result = await deploy(model, { command: () => model.remove('web/a') });
    expect(result.error).toContain('web/a is no longer listed, and stays in maintenance if it returns');
    expect(model.holdCount).toBe(1);
  });

  it.each([
    ['keeps the hold of a rejected', true, 1],
    ['removes the hold of a sound', false, 0],
  ])('%s server that DNS drops before its command', async (_, isRejected, count) => {
    const model = await PoolModel.start('web/a web/b web/c');
    model.discovers = true;
    if (isRejected) await deploy(model, { command: breakPages });
    model.onRequest = (method, path) => {
      if (method !== 'GET' && path.endsWith('/release')) model.remove('web/a');
    };
    expect(await deploy(model)).toMatchObject({ error: null, during: { length: 2 } });
    expect(model.holdCount).toBe(count);
  });

  it('enables a sound server that DNS lists again just before its hold is removed', async () => {
    const model = await PoolModel.start('web/a web/b api/a api/b');
    model.discovers = true;
    const absent = model.get('api/a');
    const command = ({ id }: ModelBackend): void => {
      if (id !== 'a') return;
      model.remove('api/a');
      model.onRequest = (_, path) => {
        if (path.endsWith('/api/backends/a/usage') && !model.backends.includes(absent)) model.backends.push(absent);
      };
    };
    expect(await deploy(model, { command })).toMatchObject({ error: null, after: '' });
    expect(model.backends).toContain(absent);
  });
});

it('continues in the log what a deployment has left in leases, and removes those', async () => {
  const model = await PoolModel.start('web/a web/b');
  Object.assign(model.get('web/a'), { state: 'maintenance', status: 500 });
  model.leases.set(deployLeaseName('web/a'), `${deployMarker(0)}; failed /`);
  model.leases.set(deployLeaseName('web/a', RELEASE_RECORD), `${RELEASE_RECORD}new`);
  const rejected = { error: expect.stringContaining('--accept /'), during: ['a: web/a'], after: 'web/a' };
  expect(await deploy(model)).toMatchObject(rejected);
  expect(await deploy(model, { accept: ['/'] })).toMatchObject({ error: null, during: { length: 2 }, after: '' });
  expect([model.isClean, model.leases.size]).toEqual([true, 0]);
});
