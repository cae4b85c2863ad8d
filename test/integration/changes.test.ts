/** Story: two operators change the same configuration from saved files, judge what would change, and go back. */
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { flotilla, REPOSITORY } from '../harness/process.ts';
import { hasRelease, releasedCode, RELEASES } from '../harness/released-code.ts';

const ALICE = 'alice-has-a-long-token';
const BOB = 'bob-has-a-long-token-too';

const hasScript = spawnSync('script', ['--version']).status === 0;

let cluster: Cluster;
const directory = mkdtempSync(join(tmpdir(), 'flotilla-changes-'));
const file = join(directory, 'cluster.yaml');
beforeAll(async () => {
  const settings = { apiTokens: `admin@alice:${ALICE},operator@bob:${BOB}` };
  cluster = await Cluster.start({ nodes: 1, backends: 3, settings });
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true, force: true });
});

const environment = () => ({ FLOTILLA_SERVER: cluster.nodes[0]!.api, FLOTILLA_TOKEN: ALICE });
const run = (...args: string[]) => flotilla(args, { env: environment() });
async function done(args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...args);
  expect(code, `${args.join(' ')}: ${stderr}`).toBe(0);
  return stdout;
}
const asBob = { headers: { authorization: `Bearer ${BOB}` } };
/** By the colleague; answers the revision. */
async function change(id: string, body: object): Promise<number> {
  const answer = await cluster.nodes[0]!.call('PATCH', `/v1/pools/api/backends/${id}`, { ...asBob, body });
  expect(answer.status, JSON.stringify(answer.body)).toBe(200);
  return answer.body.revision as number;
}
const save = async () => writeFileSync(file, await done(['get', 'config']));
const edit = (from: string | RegExp, to: string) => {
  const text = readFileSync(file, 'utf8');
  expect(text).toMatch(from);
  writeFileSync(file, text.replace(from, to));
};
const backend = async (id: string) =>
  (await cluster.nodes[0]!.call('GET', `/v1/pools/api/backends/${id}`, asBob)).body as {
    weight: number;
    state: string;
  };

it('keeps what a colleague has changed since the file was saved, or says that it would not', async () => {
  await save();
  await change('b1', { weight: 50 });
  edit('algorithm: round-robin', 'algorithm: random');
  const refused = await run('apply', '--yes', file);
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('REVISION_MISMATCH')]);
  expect(refused.stderr).toMatch(/--merge[^]*--overwrite/);
  expect(refused.stdout).toMatch(/by operator@bob:\n~ pools.api.backends.b1.weight: 100 → 50\n/);
  expect(refused.stdout).toContain('~ pools.api.algorithm: round-robin → random');
  expect(await done(['apply', '--dry-run', file])).toContain('nothing was changed');
  expect((await backend('b1')).weight).toBe(50);

  await done(['apply', '--yes', '--merge', file]);
  expect((await backend('b1')).weight, 'kept').toBe(50);
  expect(await done(['get', 'pools', 'api'])).toContain('algorithm: random');
  expect(await done(['apply', '--yes', '--overwrite', file])).toContain('~ pools.api.backends.b1.weight: 50 → 100');
});

it('names what both have changed, and lets the file win', async () => {
  await save();
  await change('b1', { weight: 60 });
  await change('b2', { weight: 61 });
  edit(/(id: b1[^]*?weight:) 100/, '$1 70');
  const refused = await run('apply', '--yes', file);
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('pools.api.backends.b1.weight')]);
  await done(['apply', '--yes', '--merge', file]);
  expect([(await backend('b1')).weight, (await backend('b2')).weight]).toEqual([70, 61]);
});

it('takes one file again and again: it names the revision that it was applied as', async () => {
  await save();
  for (const weight of [10, 20, 10]) {
    edit(/(id: b1[^]*?weight:) \d+/, `$1 ${weight}`);
    const stdout = await done(['apply', '--yes', file]);
    const [, revision] = /revision (\d+)\n$/.exec(stdout) ?? [];
    expect(readFileSync(file, 'utf8')).toMatch(new RegExp(`^# revision ${revision} of `));
    expect((await backend('b1')).weight).toBe(weight);
  }
});

it('writes a saved configuration back as it was, and files without a revision as ever', async () => {
  await save();
  const saved = readFileSync(file, 'utf8');
  await change('b3', { weight: 33 });
  await done(['apply', '--yes', file]);
  expect((await backend('b3')).weight).toBe(100);
  await change('b3', { weight: 34 });
  writeFileSync(file, saved.replace(/^#.*\n/, '').replace('algorithm: random', 'algorithm: p2c'));
  await done(['apply', '--yes', file]);
  expect((await backend('b3')).weight).toBe(100);
  // A file from another cluster, where the revision is of another time.
  await change('b3', { weight: 35 });
  writeFileSync(file, saved.replace(/ of \d{4}/, ' of 2001').replace('algorithm: random', 'algorithm: ewma'));
  await done(['apply', '--yes', file]);
  expect((await backend('b3')).weight).toBe(100);
});

it('keeps the maintenance of a colleague when an unedited file is applied, unless --exact is given', async () => {
  await save();
  await change('b3', { state: 'maintenance' });
  const { code, stderr } = await run('apply', '--yes', file);
  expect([code, stderr]).toEqual([0, expect.stringMatching(/--exact[^]*pools.api.backends.b3.state/)]);
  expect((await backend('b3')).state).toBe('maintenance');
  await done(['apply', '--yes', '--exact', file]);
  expect((await backend('b3')).state).toBe('enabled');
});

it('goes back without undoing drains, unless it is told to', async () => {
  await change('b1', { state: 'draining' });
  const former = String(await change('b2', { weight: 5 }));
  await change('b1', { state: 'enabled' });
  await change('b3', { state: 'draining' });
  await change('b2', { weight: 6 });
  const shown = await run('rollback', former, '--dry-run');
  expect(shown.stdout).toMatch(/^~ pools.api.backends.b2.weight: 6 → 5\n/);
  expect(shown.stderr).toMatch(/--exact[^]*b1.state: enabled → draining/);
  expect((await backend('b2')).weight).toBe(6);
  // Without a terminal it does not ask, as ever.
  expect(await done(['rollback', former])).toContain(`restored revision ${former}`);
  const states = async () => Promise.all(['b1', 'b2', 'b3'].map(async (id) => (await backend(id)).state));
  expect([await states(), (await backend('b2')).weight]).toEqual([['enabled', 'enabled', 'draining'], 5]);
  await done(['rollback', former, '--exact']);
  expect(await states()).toEqual(['draining', 'enabled', 'enabled']);
});

it.runIf(hasScript)('asks at a terminal', async () => {
  await save();
  const former = await change('b2', { weight: 8 });
  await change('b2', { weight: 9 });
  const kept = [1, expect.stringContaining('nothing was changed')];
  expect(await asked(`rollback ${former}`, 'Restore revision', 'n\r')).toEqual(kept);
  expect(await asked('delete backends api/b2', 'Delete backend api/b2?', 'n\r')).toEqual(kept);
  expect(await asked('members remove n1', 'Remove n1', '\r')).toEqual(kept);
  edit(/(id: b1[^]*?weight:) \d+/, '$1 11');
  expect(await asked(`apply ${file}`, 'keep those of others?', 'y\r')).toEqual([
    0,
    expect.stringMatching(/revision \d+/),
  ]);
  expect([(await backend('b1')).weight, (await backend('b2')).weight]).toEqual([11, 9]);
});

/** At a terminal, which `script` makes. */
async function asked(args: string, question: string, answer: string): Promise<readonly [number, string]> {
  const env = { ...process.env, ...environment() };
  const child = spawn('script', ['-qec', `${join(REPOSITORY, 'flotilla')} ${args}`, '/dev/null'], { env });
  let told = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    if (!told.includes(question) && (told + text).includes(question)) child.stdin.write(answer);
    told += text;
  });
  const code = await new Promise<number>((settle) => void child.once('close', settle));
  return [code, told];
}

it('finds changes by person and time', async () => {
  const rows = async (...args: string[]) => (await done(args)).trim().split('\n').slice(1);
  const byBob = await rows('history', '--by', 'bob', '--since', '1h');
  expect(byBob.length).toBeGreaterThan(3);
  expect(byBob.filter((row) => !row.includes('operator@bob'))).toEqual([]);
  expect(await rows('history', '--by', 'bob', '--until', '1h')).toEqual([]);
  expect((await rows('audit', '--by', 'operator@bob', '--limit', '2')).length).toBe(2);
  expect((await run('audit', '--since', 'yesterday')).code).toBe(64);
  const [revision] = byBob.at(-1)!.split(' ');
  expect(await done(['history', revision!])).toContain('~ pools.api.backends.b1.weight: 100 → 50');
  expect(await done(['get', 'config', '--revision', revision!])).toMatch(/^listeners:/);
  const { status, body } = await cluster.nodes[0]!.call('GET', '/v1/audit?since=then', asBob);
  expect([status, body.error.code]).toEqual([400, 'BAD_REQUEST']);
});

/** In an upgrade, the command line is the new one before the first node is. */
it.skipIf(!hasRelease(RELEASES['0.1.0'].commit))(
  'works with a node of the first release',
  async () => {
    await using old = await Cluster.prepare({ nodes: 1, backends: 1 });
    const [node] = old.nodes;
    node!.process.code = await releasedCode(RELEASES['0.1.0'].commit);
    await old.backends[0]!.start();
    node!.process.start();
    await node!.waitReady();
    const ask = async (...args: string[]) => {
      const { code, stdout, stderr } = await flotilla(args, { env: { FLOTILLA_SERVER: node!.api } });
      expect(code, `${args.join(' ')}: ${stderr}`).toBe(0);
      return { stdout, stderr };
    };
    writeFileSync(file, (await ask('get', 'config')).stdout);
    const { body } = await node!.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 50 } });
    edit('algorithm: round-robin', 'algorithm: random');
    await ask('apply', '--yes', '--merge', file);
    const pool = async () => (await node!.call('GET', '/v1/pools/api')).body;
    expect(await pool()).toMatchObject({ algorithm: 'random', backends: [{ weight: 50 }] });
    expect((await ask('rollback', String(body.revision))).stderr).toContain('older version');
    expect(await pool()).toMatchObject({ algorithm: 'round-robin', backends: [{ weight: 50 }] });
    for (const args of [['status'], ['health'], ['history', String(body.revision)], ['explain', '/x']])
      await ask(...args);
  },
  120_000,
);
