/** The version of Flotilla is written only in the root package.json, and all copies of the Node.js version agree. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { NODE_VERSION, VERSION } from '../../scripts/versions.ts';
import { filesBelow, isTest, packages, read, report, root, sourceFiles } from './workspace.ts';

const FIX = 'derive it from the root package.json; in an example, write VERSION or 1.2.3';
const COPY = new RegExp(`(?<![\\d.])${VERSION.replaceAll('.', '\\.')}(?!\\.?\\d)`);

test('gives no workspace package or chart a version of its own', () => {
  const folders = [...packages().map(({ name }) => `packages/${name}`), 'test', 'bench'];
  const problems = folders
    .map((folder) => `${folder}/package.json`)
    .filter((path) => 'version' in JSON.parse(read(path)));
  expect(report(problems, 'remove "version": scripts/build.mjs adds it to the published packages')).toBe('');
  const { version, appVersion } = parse(read('deploy/helm/flotilla/Chart.yaml'));
  expect({ version, appVersion }, 'npm run release sets these').toEqual({ version: '0.0.0', appVersion: undefined });
});

test('finds no copy of the version in scripts, deployment files or string literals', () => {
  const files = ['.ci', '.github', 'deploy', 'examples', 'scripts'].flatMap(filesBelow);
  // This table gives each version its feature level, which stays true after the next release.
  const sources = sourceFiles().filter((path) => path !== 'packages/shared/src/feature-levels.ts');
  const problems = [
    ...[...files, 'Dockerfile', 'docker-compose.yml', 'flotilla'].filter((path) => COPY.test(read(path))),
    ...sources.filter((path) => !isTest(path) && read(path).includes(`'${VERSION}'`)),
  ];
  expect(report(problems, FIX)).toBe('');
});

test('finds no copy of the version in the examples of the manual', () => {
  // Prose may name the release that introduced something, which stays true.
  const examplesOf = (path: string): string[] => read(path).match(/^ *```[^]*?^ *```|`[^`\n]+`/gm) ?? [];
  const pages = ['README.md', ...['docs', 'packages'].flatMap(filesBelow).filter((path) => path.endsWith('.md'))];
  const problems = pages.filter((path) => examplesOf(path).some((example) => COPY.test(example)));
  expect(report(problems, FIX)).toBe('');
});

test('reports the version of the installation in the metadata of the Pacemaker agent, or none without one', () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-agent-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  // Printing the metadata needs only this constant of the OCF library.
  writeFileSync(join(directory, 'ocf-shellfuncs'), 'OCF_SUCCESS=0\n');
  symlinkSync(join(root, 'flotilla'), join(directory, 'link'));
  const metadata = (binary: string): string =>
    execFileSync(join(root, 'deploy/pacemaker/flotilla-node'), ['meta-data'], {
      cwd: root,
      env: { PATH: process.env['PATH'], OCF_FUNCTIONS_DIR: directory, OCF_RESKEY_binary: join(directory, binary) },
      encoding: 'utf8',
    });
  expect(metadata('link')).toContain(`<resource-agent name="node" version="${VERSION}">`);
  expect(metadata('missing/flotilla')).toContain('<resource-agent name="node">');
});

test('names the pinned Node.js in the Dockerfile and the manual', () => {
  const images = new Set(read('Dockerfile').match(/(?<=^FROM )node:\S+/gm));
  expect([...images]).toEqual([expect.stringMatching(`^node:${Number.parseInt(NODE_VERSION, 10)}-`)]);
  expect(/runs on Node\.js ([\d.]+\d)/.exec(read('docs/setup.md'))?.[1], 'docs/setup.md').toBe(NODE_VERSION);
});
