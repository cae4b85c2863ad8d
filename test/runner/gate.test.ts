/** Runs the real test runner and configuration on test files with planted faults. Each fault must fail the run. */
import { execFile } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { REPOSITORY } from '../harness/process.ts';

const EXIT_USAGE = 64;
const COPIED = ['package.json', 'vitest.config.ts', 'scripts', 'test/runner'];
const LINKED = ['node_modules', '.tools', 'test/node_modules'];
const IMPORTS = `
import { execFileSync } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { expectIncidents, FatalError, NodeLog, waitFor } from '@flotilla/shared/testing';
`;
const logs = (message: string): string => `new NodeLog('n1').append('{"level":"error","msg":"${message}"}\\n');`;
const BURN_CPU = 'while (process.cpuUsage().user < 5e5);';
const PROPERTY = `it('property', () => fc.assert(fc.property(fc.noBias(fc.noShrink(fc.integer())), () => false)));`;

/** Maps each file name to its code and the failure that the summary must list. */
const FAULTS: Readonly<Record<string, readonly [code: string, failure: string]>> = {
  once: [`it('a', () => { appendFileSync('runs', 'x'); throw new Error('planted'); });`, '> a: planted'],
  divergence: [`it('a', () => { ${logs('state differs at the same index')} });`, 'unexpected divergence in n1'],
  quarantine: [
    `it('a', () => {}); afterAll(() => { ${logs('node fenced: its state differs from the other nodes')} });`,
    'unexpected quarantine in n1',
  ],
  crash: [
    `it('a', () => { expectIncidents('crash'); ${logs('thread crashed')} }); it('b', () => { ${logs('thread crashed')} });`,
    '> b: unexpected crash in n1',
  ],
  absent: [`it('a', () => expectIncidents('crash'));`, 'expected a crash, but no node logged one'],
  fatal: [
    `it('a', () => { let polls = 0; return waitFor('x', () => { if (polls++ === 0) throw new FatalError('differ'); return 1; }); });`,
    '> a: differ',
  ],
  skip: [`it.skipIf(true)('a', () => {});`, '> a: skipped in a strict run'],
  hook: [`describe('s', () => { beforeAll(() => { throw new Error('no start'); }); it('a', () => {}); });`, 'no start'],
  empty: ['', 'No test suite found'],
  snapshot: [`it('a', () => expect('x').toMatchFileSnapshot('absent.txt'));`, 'mismatched'],
  property: [PROPERTY, 'seed: 42,'],
};

const clone = mkdtempSync(join(tmpdir(), 'flotilla-gate-'));

function plant(name: string, code: string): void {
  writeFileSync(join(clone, `test/smoke/${name}.test.ts`), IMPORTS + code);
}

function run(args: readonly string[], more: NodeJS.ProcessEnv = {}) {
  const env = { PATH: process.env['PATH'], NO_COLOR: '1', FLOTILLA_NODEJS: process.execPath, ...more };
  const options = { cwd: clone, env: { ...env, NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] } };
  return new Promise<{ readonly code: number | null; readonly lines: string[] }>((resolve) => {
    const child = execFile(process.execPath, ['scripts/test.mjs', ...args], options, (_error, stdout) =>
      resolve({ code: child.exitCode, lines: stdout.trimEnd().split('\n') }),
    );
  });
}

const runUnit = (vitestArguments: readonly string[], env?: NodeJS.ProcessEnv) =>
  run(['--only', 'unit', '--', ...vitestArguments], env);

beforeAll(() => {
  for (const path of COPIED) cpSync(join(REPOSITORY, path), join(clone, path), { recursive: true });
  for (const path of LINKED) symlinkSync(join(REPOSITORY, path), join(clone, path));
  mkdirSync(join(clone, 'test/smoke'));
  for (const [name, [code]] of Object.entries(FAULTS)) plant(`fault-${name}`, code);
  plant('green', `it('passes (always)', () => {}); it('b', ({ skip }) => skip('needs a program'));`);
  plant('ordered', `it.each([...'abcdefgh'])('%s', (letter) => appendFileSync('order', letter));`);
  plant(
    'rejection',
    `it('a', async () => { void Promise.reject(new Error('late')); await new Promise((r) => setTimeout(r)); });`,
  );
  plant('costly-listed', `it('a', () => { throw new Error('ran'); });`);
  plant('costly-child', `it('a', () => void execFileSync(process.execPath, ['-e', '${BURN_CPU}']));`);
  appendFileSync(join(clone, 'test/runner/costs.tsv'), 'test/smoke/costly-listed.test.ts\t9\t9\n');
  plant('killed', `it('a', () => {}); it('b', () => { process.kill(process.pid, 'SIGKILL'); });`);
});
afterAll(() => rmSync(clone, { recursive: true, force: true }));

describe('a strict run with planted faults', () => {
  let result: Awaited<ReturnType<typeof run>>;
  beforeAll(async () => {
    result = await runUnit(['fault-', '--no-isolate', '--maxWorkers=1'], {
      CI: 'true',
      FLOTILLA_TEST_STRICT: '1',
      FLOTILLA_TEST_SEED: '42',
    });
  });

  it('fails the run, counts each fault once and prints the seed', () => {
    expect(result.code).toBe(1);
    expect(result.lines.at(-1)).toMatch(new RegExp(` passed, ${Object.keys(FAULTS).length} failed`));
    expect(result.lines.at(-2)).toContain('FLOTILLA_TEST_SEED=42');
  });

  it.each(Object.entries(FAULTS))('lists the fault "%s" in its summary', (name, [, failure]) => {
    const summary = result.lines.filter((line) => line.startsWith(`         test/smoke/fault-${name}.test.ts`));
    expect(summary).toEqual([expect.stringContaining(failure)]);
  });

  it('does not run a failed test again', () => {
    expect(readFileSync(join(clone, 'runs'), 'utf8')).toBe('x');
  });

  it('saves the node logs of a failed test', () => {
    const [file = ''] = globSync(join(clone, '.test-results/logs/*divergence*/a/*n1.log'));
    expect(readFileSync(file, 'utf8')).toContain('state differs');
  });
});

it('repeats tests in another order in each round, and replays the order of a seed', async () => {
  const shuffle = (rounds: string, seed: string) =>
    run(['--only', 'unit', '--shuffle', rounds, '--', 'ordered'], { FLOTILLA_TEST_SEED: seed });
  expect((await shuffle('2', '7')).lines.at(-1)).toBe('16 passed, 0 failed');
  await shuffle('1', '8');
  const [first, second, replayed] = readFileSync(join(clone, 'order'), 'utf8').match(/.{8}/g) ?? [];
  expect(new Set(['abcdefgh', first, second]).size).toBe(3);
  expect(replayed).toBe(second);
});

it('passes with a skipped test on a hosted runner, gives the reason, and ends with the totals', async () => {
  const { code, lines } = await runUnit(['green'], { CI: 'true' });
  expect(lines).toContain('         1 skipped: needs a program');
  expect([code, lines.at(-1)]).toEqual([0, '1 passed, 0 failed, 1 skipped']);
});

it('leaves expensive files out of a quick run, and reports the CPU time of the others with their children', async () => {
  const { code, lines } = await run(['--only', 'quick', '--', 'costly', 'green']);
  const cost = /([\d.]+) s {2}test\/smoke\/costly-child/.exec(lines.join('\n'));
  expect([code, lines.at(-1)]).toEqual([0, '2 passed, 0 failed, 1 skipped']);
  expect(Number(cost?.[1])).toBeGreaterThanOrEqual(0.5);
});

it.each([
  ['a file filter matches nothing', ['nothing'], 'no test file matches nothing'],
  ['one of two file filters matches nothing', ['green', 'nothing', '--reporter=dot'], 'no test file matches nothing'],
  ['a name filter matches nothing', ['green', '-t', 'passes (always)'], 'no test name matches'],
  ['a promise rejection is unhandled', ['rejection'], 'unhandled error: late; at '],
  ['a worker dies', ['killed'], 'unhandled error'],
])('fails the run if %s', async (_case, args, failure) => {
  const { code, lines } = await runUnit(args);
  expect([code, lines]).toEqual([1, expect.arrayContaining([expect.stringContaining(`         ${failure}`)])]);
});

it.each([
  ['--only', 'nothing'],
  ['--shuffle', '0'],
])('rejects %s %s', async (...args) => {
  expect((await run(args)).code).toBe(EXIT_USAGE);
});
