/** Tests the states in which a deployment leaves the backends of several pools, against a model of the API. */
import { describe, expect, it } from 'vitest';
import { deploy } from '../../../testing/model-deployment.ts';
import { type ModelBackend, PoolModel } from '../../../testing/pool-model.ts';

describe('capacity', () => {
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
    expect(await deploy(await PoolModel.start(targets), { minInService })).toMatchObject({
      error: null,
      after: '',
    });
  });

  it('deploys one server alone and then several, and restores the sound ones of a batch that fails', async () => {
    const model = await PoolModel.start('web/a web/b web/c web/d web/e');
    const result = await deploy(model, { parallel: 3, command: ({ id }) => Number(id === 'c') });
    expect(result).toMatchObject({ error: expect.stringContaining('exited with 1 for web/c'), after: 'web/c' });
    expect(result.during.slice(0, 2)).toEqual(['a: web/a', 'b: web/b web/c web/d']);
  });

  it('enables a replica again, and leaves the primary until after a switchover', async () => {
    const model = await PoolModel.start('web/a web/b', { protocol: 'http', path: '/primary' });
    Object.assign(model.get('web/b'), { verdict: 'down', failure: 'other-role' });
    const error = expect.stringContaining('Switch over to another server, and repeat with --only a');
    expect(await deploy(model)).toMatchObject({ error, during: ['b: web/b'], after: '' });
  });

  it('deploys if the node sends no probes, but not a pool whose replicas would look dead', async () => {
    const web = await PoolModel.start('web/a web/b');
    const database = await PoolModel.start('web/a web/b', { protocol: 'redis', role: 'master' });
    for (const model of [web, database]) model.hasProbes = false;
    expect(await deploy(web)).toMatchObject({ error: null, during: ['a: web/a', 'b: web/b'], after: '' });
    expect(await deploy(database)).toMatchObject({
      error: expect.stringContaining('only the master passes'),
      during: [],
    });
  });

  it('continues if a server fails that it has not deployed yet', async () => {
    const model = await PoolModel.start('web/a web/b web/c');
    const command = ({ id }: ModelBackend): void => void (model.get('web/c').verdict = id === 'b' ? 'down' : 'up');
    expect(await deploy(model, { command })).toMatchObject({ error: null, during: { length: 3 }, after: '' });
  });

  it('does not even drain a server that its pool cannot spare', async () => {
    const model = await PoolModel.start('web/a web/b');
    const situations = new Set<string>();
    model.onRequest = () => void situations.add(model.outOfService);
    expect((await deploy(model, { minInService: 2 })).error).toContain('--min-in-service is 2');
    expect([...situations]).toEqual(['']);
  });

  it('says what it costs to deploy the only server', async () => {
    const model = await PoolModel.start('web/a');
    const error = expect.stringContaining('with --min-in-service 0: requests then fail until the server is back');
    expect(await deploy(model)).toMatchObject({ error, during: [], after: '' });
    expect(await deploy(model, { minInService: 0 })).toMatchObject({ error: null, during: ['a: web/a'] });
  });

  it('does not begin if it would restart a server that a hidden pool uses', async () => {
    const model = await PoolModel.start('web/a web/b web/c');
    model.get('web/c').isShared = true;
    const refused = { error: 'a pool outside the apps of this token also uses web/c', during: [], locked: [] };
    expect(await deploy(model)).toMatchObject(refused);
    expect(await deploy(model, { only: ['a'] })).toMatchObject({ error: null, during: { length: 1 } });
    model.get('web/c').state = 'maintenance';
    expect(await deploy(model)).toMatchObject({ error: null, during: { length: 2 } });
    expect(await deploy(model, { only: ['c'] })).toMatchObject(refused);
  });

  it('restores a server if the other one fails during its drain', async () => {
    const model = await PoolModel.start('web/a web/b');
    model.onRequest = () => void (model.get('web/a').state === 'draining' && (model.get('web/b').verdict = 'down'));
    const error = expect.stringContaining('the pool has 0 in service');
    expect(await deploy(model)).toMatchObject({ error, during: [], after: '' });
  });
});

describe('drains and operators', () => {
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

  it('leaves a server in maintenance if an operator takes it over during its command', async () => {
    const model = await PoolModel.start('web/a web/b');
    const result = await deploy(model, { only: ['a'], command: () => model.endHolds() });
    expect(result.after).toBe('web/a');
  });
});

describe('replacements', () => {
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
});
