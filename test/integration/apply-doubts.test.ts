/** Tests that `apply` honors its options, and fails instead of guessing what a whole-cluster file means. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { Cluster, WEB_PORT } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

let cluster: Cluster;
let file: string;
let comment: string;
let revision: number;
let gitClockSeconds = 1_700_000_000;

async function call(method: string, path: string, body?: object) {
  const response = await cluster.node('n1').call(method, path, { body });
  expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
  return response.body;
}
const run = (...args: string[]) => flotilla(args, { env: { FLOTILLA_SERVER: cluster.node('n1').api } });
const gitIn = (cwd: string, ...args: string[]) =>
  execFileSync('git', ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', ...args], {
    cwd,
    // Commits are a second apart, however fast the test runs.
    env: { PATH: process.env['PATH'], GIT_COMMITTER_DATE: `${++gitClockSeconds} +0000` },
    stdio: 'pipe',
  });
const newFile = () => join(mkdtempSync(join(cluster.directory, 'files-')), 'cluster.yaml');

/** Each letter is a pool. */
const documentOf = (names: string, rest = {}) => ({
  pools: names
    .split('')
    .map((name) => ({ name, health: { protocol: 'none' }, backends: [{ id: 'b1', address: '127.0.0.1:9' }] })),
  ...rest,
});
const withUsers = (value: string) => ({ secrets: [{ name: 'users', value }] });
const write = (names: string, rest = {}) =>
  writeFileSync(file, `${comment}\n${JSON.stringify(documentOf(names, rest))}`);
function commit(names: string): void {
  write(names);
  for (const args of [['init'], ['add', '--all'], ['commit', '--allow-empty', '-m', `Change ${file}`]])
    gitIn(dirname(file), ...args);
}
function shallowClone(): string {
  const clone = newFile();
  gitIn(dirname(clone), 'clone', '--depth', '1', `file://${dirname(file)}`, '.');
  return clone;
}
const pools = async () =>
  ((await call('GET', '/v1/pools')).items as { name: string }[])
    .map(({ name }) => name)
    .sort()
    .join('');
const addPool = (name: string) => call('PUT', `/v1/pools/${name}`, documentOf(name).pools[0]);
const state = async () => (await call('GET', '/v1/pools/a/backends/b1')).state;
const drain = () => call('PATCH', '/v1/pools/a/backends/b1', { state: 'draining' });

/** Expects these pools afterwards. With `refusal`, the command must fail with such a message. */
async function expectApply(args: string[], names: string, refusal?: RegExp): Promise<string> {
  const { code, stderr } = await run('apply', '--yes', '--wait', 'commit', ...args);
  expect([code, await pools()], stderr).toEqual([refusal ? 1 : 0, names]);
  expect(stderr).toMatch(refusal ?? /^/);
  return stderr;
}
async function save(): Promise<void> {
  [comment = ''] = (await run('get', 'config')).stdout.split('\n');
}

beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, backends: 1 });
});
beforeEach(async () => {
  await call('PUT', '/v1/config', documentOf('z'));
  ({ revision } = await call('PUT', '/v1/config', documentOf('a')));
  file = newFile();
  await save();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

it('refuses --merge for a directory, and for a file that names no revision of the cluster', async () => {
  write('b');
  await expectApply(['--merge', dirname(file)], 'a', /--merge needs[^]*omit --merge/);
  for (comment of ['', comment.replace(/ of \d{4}/, ' of 2999')]) {
    write('b');
    await expectApply(['--merge', file], 'a', /--merge needs/);
  }
  expect(await expectApply([dirname(file)], 'b')).toContain('comments do not count in a directory');
});

it('restores a backup any number of times, but not a file that was applied as it is', async () => {
  write('a');
  for (const name of ['b', 'c']) {
    await addPool(name);
    expect(await expectApply([file], 'a')).toContain('reverts the later changes');
  }
  await expectApply([file], 'a');
  await drain();
  await expectApply([file], 'a');
  await addPool('d');
  await expectApply([file], 'ad', /add --merge/);
});

it('lets neither an old pipeline nor a second repository in a shallow clone delete a newer pool', async () => {
  commit('ab');
  const old = shallowClone();
  await expectApply(['--merge', shallowClone()], 'ab');
  commit('abc');
  await expectApply(['--merge', shallowClone()], 'abc');
  await expectApply(['--merge', old], 'abc', /pools\.c: either[^]*--unshallow/);
  file = newFile();
  commit('ad');
  await expectApply(['--merge', shallowClone()], 'abc', /--unshallow/);
  await expectApply(['--merge', file], 'abcd');
});

it('applies a push of several commits from a shallow clone, but not a skipped one of them afterwards', async () => {
  commit('ab');
  await expectApply([shallowClone()], 'ab');
  commit('abc');
  commit('abcd');
  const skipped = shallowClone();
  commit('ade');
  await expectApply([shallowClone()], 'ade');
  await expectApply(['--merge', skipped], 'ade', /--unshallow/);
});

it('tells a stale branch from the applied one although the pipeline has detached HEAD', async () => {
  async function applyDetached(branch: string) {
    const clone = shallowClone();
    gitIn(dirname(clone), 'checkout', '--detach');
    const env = { FLOTILLA_SERVER: cluster.node('n1').api, CI_COMMIT_BRANCH: branch };
    return [(await flotilla(['apply', '--yes', '--wait', 'commit', '--merge', clone], { env })).code, await pools()];
  }
  commit('a');
  commit('ab');
  expect(await applyDetached('main')).toEqual([0, 'ab']);
  gitIn(dirname(file), 'checkout', '-b', 'topic', 'HEAD~');
  commit('at');
  expect(await applyDetached('topic')).toEqual([1, 'ab']);
});

it('asks the repository of the working directory whether a piped commit is outdated', async () => {
  commit('ab');
  const old = { id: String(gitIn(dirname(file), 'rev-parse', 'HEAD')).trim(), input: readFileSync(file, 'utf8') };
  commit('abc');
  await expectApply([file], 'abc');
  const env = { FLOTILLA_SERVER: cluster.node('n1').api };
  const options = { env, input: old.input, within: ['sh', '-c', 'cd "$0" && exec "$@"', dirname(file)] };
  const { code, stderr } = await flotilla(['apply', '--yes', '--merge', '--commit', old.id, '-'], options);
  expect([code, await pools()], stderr).toEqual([1, 'abc']);
});

it('does not revive a deleted pool if the file is renamed', async () => {
  commit('ab');
  await expectApply([file], 'ab');
  await call('DELETE', '/v1/pools/b');
  renameSync(file, (file = join(dirname(file), 'production.yaml')));
  commit('abc');
  await expectApply(['--merge', file], 'ac');
});

it('refuses a file outside Git that may have been renamed, if that matters', async () => {
  await addPool('x');
  write('ab');
  await expectApply(['--merge', file], 'abx');
  await call('DELETE', '/v1/pools/b');
  file = newFile();
  write('abc');
  await expectApply(['--merge', file], 'ax', /pools\.b: either/);
});

it('refuses a commit that still has an edit which was rolled back', async () => {
  commit('b');
  await expectApply([file], 'b');
  await call('POST', '/v1/config/rollback', { revision });
  commit('c');
  await expectApply(['--merge', file], 'a', /a rollback has undone[^]*pools\.a: [^]*--overwrite/);
  await expectApply(['--overwrite', file], 'c');
});

it('reverts a commit that has saved the file again', async () => {
  commit('ab');
  await expectApply([file], 'ab');
  await save();
  commit('abc');
  await expectApply([file], 'abc');
  gitIn(dirname(file), 'revert', '--no-edit', 'HEAD');
  await expectApply([file], 'ab');
});

it('replaces backend states in a merge with --exact', async () => {
  await Promise.all([drain(), addPool('b')]);
  write('ac');
  await expectApply(['--merge', '--exact', file], 'abc');
  expect(await state()).toBe('enabled');
});

it('refuses to replace a secret that another user has changed too', async () => {
  write('a', withUsers('first'));
  await expectApply([file], 'a');
  await call('PUT', '/v1/secrets/users', { value: 'theirs' });
  write('ab', withUsers('ours'));
  await expectApply(['--merge', file], 'a', /secrets\.users: changed in both/);
});

it('reverts a secret of a file without a revision only with --overwrite, and records its commit', async () => {
  comment = '';
  for (const value of ['alice', 'alice, guest']) await call('PUT', '/v1/config', documentOf('a', withUsers(value)));
  await drain();
  write('a', withUsers('alice'));
  await expectApply([file], 'a', /secrets\.users: another file[^]*--overwrite/);
  await expectApply(['--overwrite', '--commit', 'abcdef0', file], 'a');
  const { diff } = await call('PUT', '/v1/config?dryRun=true', documentOf('a', withUsers('alice')));
  expect(diff.changes).toMatchObject([{ path: 'pools.a.backends.b1.state' }]);
  expect((await call('GET', '/v1/applied-commit')).commit.id).toBe('abcdef0');
});

it('refuses to keep a secret that a file without a revision has adopted and then reverts', async () => {
  comment = '';
  await call('PUT', '/v1/config', documentOf('a', withUsers('alice')));
  await call('PUT', '/v1/secrets/users', { value: 'alice, guest' });
  write('a', withUsers('alice'));
  expect(await expectApply([file], 'a')).toContain('Keeping');
  write('a', withUsers('alice, guest'));
  await expectApply([file], 'a');
  const previewed = await call(
    'PUT',
    '/v1/config?dryRun=true&keep=certificates',
    documentOf('a', withUsers('alice, guest')),
  );
  expect(previewed.adopted, 'a repeated command stores no further input').toEqual([]);
  write('a', withUsers('alice'));
  await expectApply([file], 'a', /secrets\.users: another file[^]*--overwrite/);
  await expectApply(['--overwrite', file], 'a');
  expect((await call('PUT', '/v1/config?dryRun=true', documentOf('a', withUsers('alice')))).changed).toBe(false);
});

it('refuses to keep a certificate and a drain that a file without a revision has adopted and then reverts', async () => {
  comment = '';
  const [old, renewed] = [CERTIFICATE_ONE, CERTIFICATE_TWO].map((pems) => ({ certificates: [{ name: 'c', ...pems }] }));
  await call('PUT', '/v1/config', documentOf('a', old));
  await call('PUT', '/v1/certificates/c', CERTIFICATE_TWO);
  await drain();
  write('a', old);
  expect(await expectApply([file], 'a')).toContain('Keeping');
  const drained = documentOf('a').pools.map((pool) => ({
    ...pool,
    backends: [{ ...pool.backends[0], state: 'draining' }],
  }));
  const adopting = { ...renewed, pools: drained };
  const adopted = async () => (await call('PUT', '/v1/config?dryRun=true&keep=certificates,states', adopting)).adopted;
  expect(await adopted()).toEqual(['certificates.c', 'pools.a.backends.b1.state']);
  write('a', adopting);
  await expectApply([file], 'a');
  expect(await adopted()).toEqual([]);
  write('a', old);
  await expectApply([file], 'a', /certificates\.c: another file[^]*b1\.state: another file/);
  await expectApply(['--overwrite', file], 'a');
  expect((await call('PUT', '/v1/config?dryRun=true', documentOf('a', old))).changed).toBe(false);
});

it('leaves an app alone without --merge, also once the file drops it, and with --exact', async () => {
  const listeners = [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [] }];
  const putApp = (backend: string) => call('PUT', '/v1/apps/s', { app: 's', hosts: ['s.test'], backends: [backend] });
  write('a', { listeners });
  await expectApply([file], 'a');
  await putApp('127.0.0.1:9');
  write('ab', { listeners });
  await expectApply([file], 'abs');
  await save();
  await putApp('127.0.0.1:10');
  write('ac', { listeners });
  await expectApply([file], 'acs');
  await expectApply(['--overwrite', '--exact', file], 'acs');
  await call('DELETE', '/v1/apps/s');
});
