/** Checks that the paths, links and commands in the documentation exist, and that the changelog is well formed. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { anchor } from '../reference/markdown.ts';
import { codeFiles, filesBelow, packages, read, report, root } from './workspace.ts';

const CHANGELOG_HEADINGS = [
  'Security',
  'Upgrade steps',
  'Proxy',
  'Backends and sessions',
  'Deployments',
  'Filters and limits',
  'Certificates',
  'Configuration, command line and API',
  'Import',
  'Kubernetes and Docker',
  'Addresses, DNS and locations',
  'Cluster',
  'Monitoring',
  'Installation and tools',
];
const ROOT_DOCUMENTS = ['README.md', 'ARCHITECTURE.md', 'CONTRIBUTING.md', 'SECURITY.md', 'STYLE.md', 'CHANGELOG.md'];

const documents = (): string[] => [
  ...ROOT_DOCUMENTS,
  'test/README.md',
  'test/chaos/README.md',
  'bench/README.md',
  ...['docs', 'packages'].flatMap(filesBelow).filter((path) => path.endsWith('.md')),
];
const exists = (path: string): boolean => existsSync(join(root, path));

/** Finds paths in code spans that do not exist. A span such as `raft/driver` is short for a folder of that package. */
function missingPaths(document: string): string[] {
  const folders = ['packages', 'test', 'bench', 'scripts', 'docs', 'deploy', 'examples', '.ci'];
  const names = packages().map(({ name }) => name);
  const spans = [...read(document).matchAll(/`([\w.@*-]+(?:\/[\w.*-]+)+)\/?`/g)].map((match) => match[1] ?? '');
  return spans
    .filter((span) => !span.includes('*'))
    .filter((span) => {
      const first = span.split('/')[0] ?? '';
      if (folders.includes(first)) return !exists(span);
      return (
        names.includes(first) && !exists(span.replace(first, `packages/${first}/src`)) && !exists(`packages/${span}`)
      );
    })
    .map((span) => `${document}: ${span}`);
}

const missingLinks = (document: string): string[] =>
  [...read(document).matchAll(/\]\((?!https?:|#|mailto:)([^)#\s]+)[^)]*\)/g)]
    .map((match) => match[1] ?? '')
    .filter((target) => !exists(join(document, '..', target)))
    .map((target) => `${document}: ${target}`);

function anchorsOf(document: string): string[] {
  const prose = read(document).replaceAll(/^```[\s\S]*?^```$/gm, '');
  return [...prose.matchAll(/^#+ (.+)$/gm)].map((match) => anchor(match[1] ?? ''));
}

const missingAnchors = (document: string): string[] =>
  [...read(document).matchAll(/\]\((?!https?:)([^)#\s]*)#([^)\s]+)\)/g)]
    .filter(([, file = '', fragment = '']) => {
      const target = file === '' ? document : join(document, '..', file);
      return exists(target) && !anchorsOf(target).includes(fragment);
    })
    .map(([, file, fragment]) => `${document}: ${file}#${fragment}`);

const missingScripts = (document: string): string[] => {
  const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };
  return [...read(document).matchAll(/\bnpm run ([\w:-]+)/g)]
    .filter((match) => scripts[match[1] ?? ''] === undefined)
    .map((match) => `${document}: ${match[0]}`);
};

/** Returns the line numbers of tables that touch other text. A list item absorbs such a table, and a table such text. */
function crampedTables(markdown: string): number[] {
  const lines = markdown.replaceAll(/^ *```[^]*?^ *```/gm, (block) => block.replaceAll('|', '.')).split('\n');
  const isBlank = (line = ''): boolean => line.trim() === '';
  return lines.flatMap((line, at) => {
    if (!/^(?=.*\|)(?=.*-)[ |:-]+$/.test(line)) return [];
    const next = lines.slice(at).find((later) => !later.includes('|'));
    return isBlank(lines[at - 2]) && isBlank(next) ? [] : [at];
  });
}

describe('documents', () => {
  test('finds a blank line before and after every table', () => {
    const folders = ['.github', 'bench', 'deploy', 'examples', 'test'];
    const pages = [...documents(), ...folders.flatMap(filesBelow).filter((path) => path.endsWith('.md'))];
    const problems = pages.flatMap((path) => crampedTables(read(path)).map((line) => `${path}:${line}`));
    expect(report(problems, 'add the blank line, or the table is not rendered as written')).toBe('');
  });

  test('finds all required documents in the repository root', () => {
    expect(
      report(
        ROOT_DOCUMENTS.filter((path) => !exists(path)),
        'write it',
      ),
    ).toBe('');
  });

  test('finds every path that a document mentions', () => {
    expect(report(documents().filter(exists).flatMap(missingPaths), 'correct the path in the document')).toBe('');
  });

  test('resolves every link to a heading', () => {
    expect(report(documents().filter(exists).flatMap(missingAnchors), 'correct the anchor')).toBe('');
  });

  test('resolves every relative link to a file', () => {
    expect(report(documents().filter(exists).flatMap(missingLinks), 'correct the link')).toBe('');
  });

  test('finds every npm script that a document mentions', () => {
    expect(report(documents().filter(exists).flatMap(missingScripts), 'correct the command or add the script')).toBe(
      '',
    );
  });

  test('requires documented commands to run TypeScript through scripts/with-node', () => {
    const problems = [...documents(), ...codeFiles()].flatMap((path) =>
      [...read(path).matchAll(/(?<!with-node |[\w/.-])node [\w/.-]+\.ts\b/g)].map((match) => `${path}: ${match[0]}`),
    );
    expect(report(problems, 'write ./scripts/with-node node …: Node.js before version 24 cannot run TypeScript')).toBe(
      '',
    );
  });

  test('requires a date for every release in the changelog but the next', () => {
    const [, ...released] = read('CHANGELOG.md').match(/^## .+/gm) ?? [];
    const problems = released.filter((heading) => !/ \(\d{4}-\d\d-\d\d\)$/.test(heading));
    expect(report(problems, 'write VERSION (YYYY-MM-DD)')).toBe('');
  });

  test('requires each release in the changelog to list security, upgrade steps and then areas', () => {
    const releases = read('CHANGELOG.md').split(/^## /m).slice(1);
    expect(releases.length).toBeGreaterThan(0);
    for (const release of releases) {
      const headings = [...release.matchAll(/^### (.+)$/gm)].map((match) => match[1] ?? '');
      const [version] = release.split('\n');
      expect(headings.length > 0 || version?.endsWith('(not released)'), `${version} lists no changes`).toBe(true);
      expect(release, `${version} has text before its first section`).toMatch(/^.+\n+(### |$)/);
      expect(headings.includes('Upgrade steps'), `${version} needs upgrade steps`).toBe(headings.length > 0);
      expect(headings, version).toEqual(CHANGELOG_HEADINGS.filter((heading) => headings.includes(heading)));
    }
  });
});
