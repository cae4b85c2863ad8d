/** Checks that no test file is silently left out of CI. */
import { readFileSync } from 'node:fs';
import { matchesGlob } from 'node:path';
import { expect, test } from 'vitest';
import type { TestProjectInlineConfiguration } from 'vitest/config';
import { tooExpensiveForQuickRun } from '../runner/costs.ts';
import { REPEATED_IO, repeatedIoOf } from '../runner/io-repetitions.ts';
import { codeFiles, read, report } from './workspace.ts';

// A quick run leaves files out on purpose. The tiers themselves must not.
delete process.env['FLOTILLA_TEST_QUICK'];
const { default: config } = await import('../../vitest.config.ts');
const projects = (config.test?.projects ?? []) as TestProjectInlineConfiguration[];
const testFiles = codeFiles().filter((path) => /^(packages|test)\/.*\.test\.ts$/.test(path));

function projectsOf(path: string): string[] {
  const matches = (globs: readonly string[] = []): boolean => globs.some((glob) => matchesGlob(path, glob));
  const found = projects.filter((project) => matches(project.test?.include) && !matches(project.test?.exclude));
  return found.map((project) => project.test?.name as string);
}

test('every test file belongs to exactly one tier, apart from its repetitions with other I/O', () => {
  const violations = testFiles.filter(
    (path) => projectsOf(path).filter((name) => !name.startsWith('io-')).length !== 1,
  );
  expect(testFiles.length).toBeGreaterThan(100);
  expect(report(violations, 'move the file to a folder that test/README.md lists')).toBe('');
});

/** True if all tests of a file are in blocks that choose their I/O implementations, including epoll. */
function choosesEpoll(path: string): boolean {
  const blocks = read(path).match(/^(?:describe|test|it|for).*/gm) ?? [];
  return blocks.length > 0 && blocks.every((line) => /^describe(?:EachIo\(|Io\(.*(?:'epoll'|NATIVE_IO))/.test(line));
}

test('every test file of the data plane is repeated with another I/O implementation', () => {
  const files = testFiles.filter((path) => path.startsWith('packages/dataplane/'));
  const isRepeated = (path: string): boolean => projectsOf(path).some((name) => name.startsWith('io-'));
  expect(files.length).toBeGreaterThan(100);
  expect(files.filter((path) => !isRepeated(path) && !choosesEpoll(path))).toEqual([]);
});

test('the seed decides with which I/O implementation a file is repeated', () => {
  const chosen = Array.from({ length: 20 }, (_, seed) => repeatedIoOf('a.test.ts', String(seed)));
  expect(new Set(chosen)).toEqual(new Set(REPEATED_IO));
});

test('`npm test` keeps the real cluster, however expensive it is', () => {
  expect(tooExpensiveForQuickRun()).toContain('test/smoke/rotate.test.ts');
  expect(tooExpensiveForQuickRun()).not.toContain('test/smoke/cluster.test.ts');
});

test('`.ci/run --all` runs every tier', () => {
  const script = readFileSync(new URL('../../.ci/run', import.meta.url), 'utf8');
  const lists = script.matchAll(/^(?:more_)?steps=(\S+)$|--only (?!static)([a-z]+)\b/gm);
  const run = [...lists].flatMap((match) => (match[1] ?? match[2] ?? '').split(','));
  const tiers = new Set(testFiles.flatMap(projectsOf).map((name) => name.replace(/-.*/, '')));
  expect(run.toSorted()).toEqual([...tiers].toSorted());
  expect(script).toMatch(/^ +--all\) steps\+=,\$more_steps ;;$[^]+^run npm test .*--only "\$steps"$/m);
});
