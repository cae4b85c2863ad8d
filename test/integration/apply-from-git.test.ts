/** Tests `apply` and `diff` with a saved configuration that is kept in Git. All changes have the same author. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { rounds } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';
import { SeededRandom } from '../harness/random.ts';

let cluster: Cluster;
let initial: object;
let directory: string;
let file: string;

async function call(method: string, path: string, body?: object) {
  const response = await cluster.node('n1').call(method, path, { body });
  expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
  return response.body;
}
const run = (...args: string[]) => flotilla(args, { env: { FLOTILLA_SERVER: cluster.node('n1').api } });
const git = (...args: string[]) =>
  execFileSync('git', ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', ...args], {
    cwd: directory,
    env: { PATH: process.env['PATH'] },
    encoding: 'utf8',
    stdio: 'pipe',
  });
const text = () => readFileSync(file, 'utf8');
function commit(content: string): void {
  writeFileSync(file, content);
  git('add', '.');
  git('commit', '--allow-empty', '-m', 'Change the configuration');
}
const commitField = (id: string, field: string, value: string | number) =>
  commit(text().replace(new RegExp(`(id: ${id}[^]*?${field}:) \\w+`), `$1 ${value}`));
const commitSaved = async () => commit((await run('get', 'config')).stdout);
const patch = (id: string, body: object) => call('PATCH', `/v1/pools/api/backends/${id}`, body);
const current = async (field = 'weight') =>
  ((await call('GET', '/v1/pools/api')).backends as Record<string, unknown>[]).map((backend) => backend[field]);
const diff = async () => (await run('diff', file)).code;
async function apply(...args: string[]): Promise<string> {
  const { code, stderr } = await run('apply', '--yes', '--wait', 'commit', file, ...args);
  expect(code, stderr).toBe(0);
  return stderr;
}
async function expectRefusal(): Promise<string> {
  const before = await current();
  const { code, stderr } = await run('apply', '--yes', file);
  expect([code, stderr, await current()]).toEqual([1, expect.stringContaining('REVISION_MISMATCH'), before]);
  return stderr;
}

beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, backends: 2 });
  initial = await call('GET', '/v1/config');
});
beforeEach(async () => {
  await call('PUT', '/v1/config', initial);
  directory = mkdtempSync(join(cluster.directory, 'repository-'));
  file = join(directory, 'cluster.yaml');
  git('init');
  await commitSaved();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

it('applies random commits and reverts, and refuses only those that would undo a change made elsewhere', async () => {
  const random = new SeededRandom();
  let unusedWeight = 100;
  const anyBackend = () => random.pick(['b1', 'b2']);
  const edit = () => commitField(anyBackend(), 'weight', ++unusedWeight);
  const refuseAfter = async (drift: Promise<unknown>) => {
    await drift;
    expect(await diff()).toBe(1);
    edit();
    await expectRefusal();
    await (random.pick([true, false]) ? apply('--overwrite') : commitSaved());
    edit();
  };
  const steps = {
    edit,
    repeat: () => undefined,
    skipCommit: () => [edit(), edit()],
    revert: async () => {
      edit();
      await apply();
      git('revert', '--no-edit', 'HEAD');
    },
    patch: () => refuseAfter(patch(anyBackend(), { weight: ++unusedWeight })),
    replace: async () => {
      const config = await call('GET', '/v1/config');
      config.pools[0].backends[0].weight = ++unusedWeight;
      await refuseAfter(call('PUT', '/v1/config', config));
    },
  };
  // Every round has each kind of step, so no seed misses one.
  for (let round = 0; round < rounds(1, 5); round++) {
    const ranked = Object.entries(steps).map(([name, step]) => ({ name, step, rank: random.next() }));
    for (const { name, step } of ranked.sort((a, b) => a.rank - b.rank)) {
      await step();
      const wanted = [...text().matchAll(/id: b\d[^]*?weight: (\d+)/g)].map(([, weight]) => Number(weight));
      expect(await diff(), name).toBe(wanted.join() === (await current()).join() ? 0 : 1);
      await apply();
      expect([await current(), await diff(), git('status', '--porcelain')], name).toEqual([wanted, 0, '']);
    }
  }
}, 600_000);

it('does not undo a rollback, although an earlier commit has its result', async () => {
  const { revision } = (await call('GET', '/v1/config/history')).items[0];
  commitField('b1', 'weight', 10);
  await apply();
  await call('POST', '/v1/config/rollback', { revision });
  commitField('b2', 'weight', 20);
  await expectRefusal();
});

it('discards nothing when a pipeline repeats a commit', async () => {
  commitField('b1', 'weight', 10);
  await apply();
  await patch('b2', { weight: 7 });
  await expectRefusal();
  await apply('--merge');
  expect(await current()).toEqual([10, 7]);
});

it.each([100, 5])('reverts a merged commit to weight %i, and keeps the other change', async (weight) => {
  commitField('b1', 'weight', weight);
  await apply();
  await patch('b2', { weight: 7 });
  for (const next of [10, weight, weight]) {
    commitField('b1', 'weight', next);
    await apply('--merge');
    expect(await current()).toEqual([next, 7]);
  }
});

it('restores a committed file that is still as it was saved only with --overwrite', async () => {
  await patch('b2', { weight: 7 });
  await expectRefusal();
  await apply('--overwrite');
  expect(await current()).toEqual([100, 100]);
});

it.each(['standard input', 'shallow clones'])(
  'applies commits and a revert from %s, and refuses to undo other changes',
  async (kind) => {
    const deploy = async (): Promise<unknown> => {
      const head = git('rev-parse', 'HEAD').trim();
      const clone = join(cluster.directory, head);
      git('clone', '--depth', '1', `file://${directory}`, clone);
      const args = kind === 'standard input' ? ['--commit', head, '-'] : [join(clone, 'cluster.yaml')];
      const env = { FLOTILLA_SERVER: cluster.node('n1').api };
      return (await flotilla(['apply', '--yes', ...args], args.includes('-') ? { input: text(), env } : { env })).code;
    };
    for (const weight of [1, 2, 1, 100]) {
      commitField('b1', 'weight', weight);
      expect([await deploy(), await current()]).toEqual([0, [weight, 100]]);
    }
    await patch('b2', { weight: 7 });
    commitField('b1', 'weight', 3);
    expect([await deploy(), await current()]).toEqual([1, [100, 7]]);
  },
);

it('keeps and reports a drain across commits, and reverts a state that a commit has set', async () => {
  await patch('b2', { state: 'draining' });
  expect(await diff()).toBe(1);
  for (const state of ['maintenance', 'enabled']) {
    commitField('b1', 'state', state);
    await apply('--merge');
    expect(await current('state')).toEqual([state, 'draining']);
  }
  await patch('b2', { weight: 7 });
  commitField('b1', 'weight', 8);
  await apply('--merge');
  expect([...(await current()), ...(await current('state'))]).toEqual([8, 7, 'enabled', 'draining']);
  const { code, stdout } = await run('diff', file, '--output', 'json');
  expect([code, stdout]).toEqual([1, expect.stringContaining('pools.api.backends.b2.weight')]);
});

it('changes a secret in successive commits, and keeps one that was rotated elsewhere', async () => {
  const saved = text().replace(/^secrets:.*\n/m, '');
  for (const value of ['first', 'second']) {
    commit(`${saved}secrets: [{ name: key, value: ${value} }]\n`);
    expect(await diff()).toBe(1);
    await apply();
    expect(await diff()).toBe(0);
  }
  await call('PUT', '/v1/secrets/key', { value: 'rotated' });
  commitField('b1', 'weight', 1);
  expect(await apply()).toContain('secrets.key');
  expect(await diff()).toBe(1);
});

it('updates the revision comment for a pipeline that commits it', async () => {
  commitField('b1', 'weight', 1);
  await apply();
  await commitSaved();
  commitField('b1', 'weight', 2);
  await apply();
  expect(git('diff', '--numstat')).toBe('1\t1\tcluster.yaml\n');
});

it('reverts a secret, also beside a drain', async () => {
  const saved = text().replace(/^secrets:.*\n/m, '');
  for (const value of ['one', 'two', 'one']) {
    commit(`${saved}secrets: [{ name: reverted, value: ${value} }]\n`);
    await apply();
  }
  expect(await diff()).toBe(0);
  await patch('b2', { state: 'draining' });
  git('revert', '--no-edit', 'HEAD');
  await expectRefusal();
  await apply('--merge');
  const { stdout } = await run('diff', file, '--output', 'json');
  expect(JSON.parse(stdout).changes).toMatchObject([{ path: 'pools.api.backends.b2.state' }]);
});

it('ends a drain that a commit has adopted, and keeps a later one', async () => {
  await patch('b2', { state: 'draining' });
  commitField('b2', 'state', 'draining');
  await apply();
  commitField('b2', 'state', 'enabled');
  await apply();
  expect(await current('state')).toEqual(['enabled', 'enabled']);
  await patch('b2', { state: 'draining', weight: 7 });
  await apply('--overwrite');
  expect(await current('state')).toEqual(['enabled', 'draining']);
});

it('merges a commit that only changes a state', async () => {
  await patch('b2', { weight: 7 });
  commitField('b1', 'state', 'draining');
  await apply('--merge');
  expect([...(await current()), ...(await current('state'))]).toEqual([100, 7, 'draining', 'enabled']);
});

it('does not repeat a merged edit that an operator has undone', async () => {
  await patch('b2', { weight: 7 });
  commitField('b1', 'weight', 1);
  await apply('--merge');
  await patch('b1', { weight: 100 });
  await apply('--merge');
  expect(await current()).toEqual([100, 7]);
});

it('keeps the change of an operator when an older branch is merged', async () => {
  git('branch', 'older');
  commitField('b1', 'weight', 1);
  await apply();
  const config = await call('GET', '/v1/config');
  config.pools[0].backends[0].weight = 7;
  await call('PUT', '/v1/config', config);
  git('checkout', 'older');
  commitField('b2', 'weight', 2);
  git('checkout', '-');
  git('merge', '--no-edit', 'older');
  await apply('--merge');
  expect(await current()).toEqual([7, 2]);
});

it('keeps the base and the audit trail when changes of weights have displaced the history', async () => {
  const neverApplied = text();
  commitField('b2', 'weight', 5);
  await apply();
  const [applied] = (await call('GET', '/v1/audit')).items;
  for (let batch = 0; batch < 21; batch++)
    await Promise.all(Array.from({ length: 50 }, (_, at) => patch('b1', { weight: 200 + (batch % 2) * 50 + at })));
  const until = new Date(applied.timeMs + 1).toISOString();
  expect((await call('GET', `/v1/audit?until=${until}`)).items).toContainEqual(applied);
  const [weight] = await current();
  git('revert', '--no-edit', 'HEAD');
  await apply('--merge');
  expect(await current()).toEqual([weight, 100]);
  file = join(directory, 'other.yaml');
  commit(neverApplied);
  commitField('b1', 'weight', 1);
  expect(await expectRefusal()).toContain('no longer stored');
  await apply('--overwrite');
  commitField('b1', 'weight', 2);
  await apply();
  expect(await current()).toEqual([2, 100]);
}, 180_000);

it('ignores a commit with errors, and refuses a branch that lacks an applied commit', async () => {
  commitField('b1', 'weight', 1);
  await apply();
  commit('pools: [');
  git('checkout', 'HEAD~', '.');
  commitField('b1', 'weight', 2);
  await apply();
  git('checkout', '-b', 'outdated', 'HEAD~2');
  commitField('b2', 'weight', 3);
  await expectRefusal();
});

it('warns if a file from another cluster replaces the configuration', async () => {
  await patch('b1', { weight: 1 });
  commit(text().replace(/ of \d{4}/, ' of 2999'));
  commitField('b1', 'weight', 2);
  expect(await apply()).toContain('another cluster');
  expect(await current()).toEqual([2, 100]);
});

it('reports a different order of the backends as a difference', async () => {
  const config = await call('GET', '/v1/config');
  config.pools[0].backends.reverse();
  await call('PUT', '/v1/config', config);
  expect(await diff()).toBe(1);
});

it('does not mistake a copy of the file for its next commit', async () => {
  const copy = join(directory, 'copy.yaml');
  writeFileSync(copy, text());
  commitField('b1', 'weight', 1);
  await apply();
  file = copy;
  commitField('b2', 'weight', 2);
  await expectRefusal();
  await apply('--merge');
  expect(await current()).toEqual([1, 2]);
});

it('leaves a file unchanged whose commit is named', async () => {
  commitField('b1', 'weight', 1);
  const content = text();
  file = join(cluster.directory, 'outside.yaml');
  writeFileSync(file, content);
  await apply('--commit', 'abcdef0');
  expect(text()).toBe(content);
});

it('reverts a state and a secret after values were kept', async () => {
  commit(`${text().replace(/^secrets:.*\n/m, '')}secrets: [{ name: ignored, value: one }]\n`);
  await apply();
  await patch('b2', { state: 'draining' });
  commit(text().replace('value: one', 'value: two').replace('state: enabled', 'state: maintenance'));
  await apply('--overwrite');
  git('revert', '--no-edit', 'HEAD');
  await apply('--overwrite');
  const { stdout } = await run('diff', file, '--output', 'json');
  expect(JSON.parse(stdout).changes).toMatchObject([{ path: 'pools.api.backends.b2.state' }]);
});

it('merges from the previous input after a guard has undone a commit', async () => {
  commitField('b1', 'weight', 1);
  await apply();
  commitField('b1', 'weight', 2);
  await apply('--guard', '60s');
  await call('POST', `/v1/guards/${(await call('GET', '/v1/status')).revision}/abort`, {});
  commitField('b2', 'weight', 3);
  await apply();
  expect(await current()).toEqual([2, 3]);
});

it('reverts a commit that an older version merged without storing it', async () => {
  const [{ revision, at }] = (await call('GET', '/v1/config/history')).items;
  commitField('b1', 'weight', 1);
  await Promise.all([patch('b1', { weight: 1 }), patch('b2', { weight: 7 })]);
  const [id, saved] = [git('rev-parse', 'HEAD').trim(), { revision, at }];
  await call('PUT', '/v1/applied-commit', { id, saved, base: saved, equalsBase: false });
  git('revert', '--no-edit', 'HEAD');
  await apply('--merge');
  expect(await current()).toEqual([100, 7]);
});

it.runIf(process.platform === 'linux')('recognizes a file that is redirected to standard input', async () => {
  await patch('b2', { weight: 7 });
  commitField('b1', 'weight', 1);
  await apply('--merge');
  git('revert', '--no-edit', 'HEAD');
  const args = ['apply', '--yes', '--merge', '--server', cluster.node('n1').api, '-'];
  const { code, stderr } = await flotilla(args, { within: ['sh', '-c', 'exec "$@" < "$0"', file] });
  expect([code, await current()]).toEqual([0, [100, 7]]);
  expect(stderr).not.toContain('out of date');
});

it('changes nothing with --strict if there is a warning about a value or about the base', async () => {
  await patch('b1', { weight: 1 });
  for (const [content, warning] of [
    [text().replace(/ of \d{4}/, ' of 2999'), 'another cluster'],
    [text().replace('responseTimeoutMs: 0', 'responseTimeoutMs: 1h'), 'is never reached'],
  ] as const) {
    commit(content);
    const { code, stderr } = await run('apply', '--yes', '--strict', file);
    expect([code, stderr, await current()]).toEqual([78, expect.stringContaining(warning), [1, 100]]);
    expect(stderr).toContain('omit --strict');
  }
  await commitSaved();
  commitField('b1', 'weight', 2);
  await apply('--strict');
});
