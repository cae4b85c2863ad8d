/** Checks that no test file is silently left out of CI. */
import { readFileSync } from 'node:fs';
import { matchesGlob } from 'node:path';
import { expect, test } from 'vitest';
import type { TestProjectInlineConfiguration } from 'vitest/config';
import config from '../../vitest.config.ts';
import { codeFiles, read, report } from './workspace.ts';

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
  expect(report(violations, 'move the file to a folder that CONTRIBUTING.md lists')).toBe('');
});

/** True if all tests of a file are in blocks that choose their I/O implementations, including epoll. */
function choosesEpoll(path: string): boolean {
  const blocks = read(path).match(/^(?:describe|test|it|for).*/gm) ?? [];
  return blocks.length > 0 && blocks.every((line) => /^describe(?:EachIo\(|Io\(.*(?:'epoll'|NATIVE_IO))/.test(line));
}

test('every test file of the data plane also runs with epoll', () => {
  const files = testFiles.filter((path) => path.startsWith('packages/dataplane/'));
  expect(files.length).toBeGreaterThan(100);
  expect(files.filter((path) => !projectsOf(path).includes('io-epoll') && !choosesEpoll(path))).toEqual([]);
});

test('.ci/run runs every tier', () => {
  const script = readFileSync(new URL('../../.ci/run', import.meta.url), 'utf8');
  // The unit tier is what `npm test` runs without options.
  const run = ['unit', ...(/^steps=(\S+)$/m.exec(script)?.[1]?.split(',') ?? [])];
  const tiers = new Set(testFiles.flatMap(projectsOf).map((name) => name.replace(/-.*/, '')));
  expect(run.toSorted()).toEqual([...tiers].toSorted());
});
