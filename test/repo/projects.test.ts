/** Checks that no test file is silently left out of the test runs. */
import { matchesGlob } from 'node:path';
import { expect, test } from 'vitest';
import type { TestProjectInlineConfiguration } from 'vitest/config';
import config from '../../vitest.config.ts';
import { codeFiles, report } from './workspace.ts';

test('every test file belongs to exactly one vitest project', () => {
  const all = (config.test?.projects ?? []) as TestProjectInlineConfiguration[];
  // These only repeat tests of another project with another I/O implementation.
  const projects = all.filter((project) => project.test?.env?.['FLOTILLA_TEST_IO'] === undefined);
  const files = codeFiles().filter((path) => path.endsWith('.test.ts'));
  const violations = files.filter((path) => {
    const matches = (globs: readonly string[] = []): boolean => globs.some((glob) => matchesGlob(path, glob));
    return projects.filter((project) => matches(project.test?.include) && !matches(project.test?.exclude)).length !== 1;
  });
  expect(files.length).toBeGreaterThan(100);
  expect(report(violations, 'correct the patterns in vitest.config.ts')).toBe('');
});
