/**
 * Enforces the import table of ARCHITECTURE.md: the linter's table must equal it, and manifests and imports must stay
 * within it. Folders must respect the layers in the README of their package. knip checks for unused dependencies.
 */
import { describe, expect, test } from 'vitest';
import { importTable } from '../../oxlint.config.ts';
import { filesBelow, importsOf, isTest, packages, read, report, resolveImport, sourceFiles } from './workspace.ts';

const SCOPE = '@flotilla/';

/** Splits each line of a Markdown text into table cells. A line outside a table yields no cells. */
function tableRows(text: string): string[][] {
  return text.split('\n').map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim().replaceAll('`', '')),
  );
}

/** Parses the table with the column "may import" into a map from each package to its allowed imports. */
function architectureTable(): Map<string, string[]> {
  const rows = tableRows(read('ARCHITECTURE.md'));
  const start = rows.findIndex((cells) => cells.at(-1) === 'may import');
  const end = rows.findIndex((cells, at) => at > start && cells.length === 0);
  const known = new Set(packages().map(({ name }) => name));
  return new Map(
    rows
      .slice(start + 2, end)
      .map((cells): [string, string[]] => [
        /^\[(\w+)\]/.exec(cells[0] ?? '')?.[1] ?? '',
        (cells.at(-1) ?? '').split(/,\s*/),
      ])
      .filter(([name]) => known.has(name))
      .map(([name, may]) => [name, may.filter((other) => known.has(other)).toSorted()]),
  );
}

const packageOf = (path: string): string => path.split('/')[1] ?? '';

const sorted = (list: readonly string[]): string[] => list.toSorted();

interface Edge {
  readonly from: string;
  readonly path: string;
  readonly specifier: string;
}

const edges = (): Edge[] =>
  sourceFiles().flatMap((path) => importsOf(path).map((specifier) => ({ from: packageOf(path), path, specifier })));

describe('import directions', () => {
  const table = architectureTable();

  test('lists exactly the existing packages in ARCHITECTURE.md', () => {
    expect([...table.keys()].toSorted()).toEqual(packages().map(({ name }) => name));
  });

  test('every package has a README', () => {
    expect(
      packages().filter(({ name }) => !filesBelow(`packages/${name}`).includes(`packages/${name}/README.md`)),
    ).toEqual([]);
  });

  test('package.json declares no more than the table of ARCHITECTURE.md allows', () => {
    const violations = packages().flatMap(({ name, declared }) =>
      declared.filter((other) => !table.get(name)?.includes(other)).map((other) => `${name} declares ${other}`),
    );
    expect(report(violations, 'remove it from package.json, or update the table')).toBe('');
  });

  test('the linter enforces the import table of ARCHITECTURE.md', () => {
    const violations = Object.entries(importTable)
      .filter(([name, { may }]) => sorted(may).join() !== table.get(name)?.join())
      .map(
        ([name, { may }]) => `${name}: linter allows [${may.join(', ')}], table says [${table.get(name)?.join(', ')}]`,
      );
    expect(Object.keys(importTable).toSorted()).toEqual([...table.keys()].toSorted());
    expect(report(violations, 'make the table in oxlint.config.ts equal to the one in ARCHITECTURE.md')).toBe('');
  });

  test('the import table has no cycle', () => {
    const visit = (name: string, path: readonly string[]): string[] => {
      if (path.includes(name)) return [[...path, name].join(' → ')];
      return (table.get(name) ?? []).flatMap((next) => visit(next, [...path, name]));
    };
    expect(
      report(
        [...table.keys()].flatMap((name) => visit(name, [])),
        'remove one of these imports',
      ),
    ).toBe('');
  });

  test('sources import only what the table allows', () => {
    const violations = edges()
      .filter(({ specifier }) => specifier.startsWith(SCOPE))
      .filter(({ from, specifier }) => !table.get(from)?.includes(specifier.split('/')[1] ?? ''))
      .map(({ path, specifier }) => `${path} imports ${specifier}`);
    expect(report(violations, 'move the code to an allowed package, or inject it through an interface')).toBe('');
  });
});

describe.each([
  ['control plane', 'packages/controlplane/src/'],
  ['data plane', 'packages/dataplane/src/'],
  ['simulator', 'packages/simulator/src/'],
])('layers of the %s', (_, sources) => {
  /** The folder by which the table of layers lists a file, or '' for a file in no folder. */
  const folderOf = (path: string): string => {
    const relative = path.replace(sources, '');
    if (/^features\/(state\.ts$|[\w-]+\/state\/)/.test(relative)) return 'features/*/state';
    // The state of a feature and its migrations use each other.
    if (relative.startsWith('migrations/')) return 'features/*/state';
    return /^([\w-]+)\//.exec(relative)?.[1] ?? '';
  };
  const section = read(sources.replace('src/', 'README.md')).split('\n## Layers\n')[1]?.split('\n## ')[0] ?? '';
  const layers = tableRows(section)
    .filter((cells) => cells.length > 0)
    .slice(2);
  const layerOf = new Map(layers.flatMap(([names = ''], at) => names.split(', ').map((name) => [name, at] as const)));
  const files = sourceFiles().filter(
    (path) => path.startsWith(sources) && !isTest(path) && !path.includes('/testing/'),
  );

  test('lists exactly the existing folders in the table of layers', () => {
    const folders = new Set(files.map(folderOf).filter((folder) => folder !== ''));
    expect([...layerOf.keys()].toSorted()).toEqual([...folders].toSorted());
  });

  test('a folder imports only from layers below its own', () => {
    const violations = files.flatMap((path) => {
      const own = folderOf(path);
      const from = layerOf.get(own);
      return importsOf(path)
        .filter((specifier) => specifier.startsWith('.'))
        .filter((specifier) => {
          const folder = folderOf(resolveImport(path, specifier));
          const to = layerOf.get(folder);
          return folder !== own && from !== undefined && to !== undefined && to <= from;
        })
        .map((specifier) => `${path} imports ${specifier}`);
    });
    expect(report(violations, 'move the code to a lower layer: see the README of the package')).toBe('');
  });
});

describe('entries', () => {
  test('imports between packages go through an entry of package.json "exports"', () => {
    const entries = new Map(packages().map(({ name, manifest }) => [name, Object.keys(manifest.exports ?? {})]));
    const violations = edges()
      .filter(({ specifier }) => specifier.startsWith(SCOPE))
      .filter(({ specifier }) => {
        const [, name = '', ...rest] = specifier.split('/');
        return !entries.get(name)?.includes(['.', ...rest].join('/'));
      })
      .map(({ path, specifier }) => `${path} imports ${specifier}`);
    expect(report(violations, 'import it from an entry point, and export it there if necessary')).toBe('');
  });

  test('relative imports stay inside their package', () => {
    const violations = edges()
      .filter(({ specifier }) => specifier.startsWith('.'))
      // The root manifest has the version of all packages.
      .filter(({ path, specifier }) => resolveImport(path, specifier) !== 'package.json')
      .filter(({ path, from, specifier }) => !resolveImport(path, specifier).startsWith(`packages/${from}/`))
      .map(({ path, specifier }) => `${path} imports ${specifier}`);
    expect(report(violations, 'import the other package by name: @flotilla/…')).toBe('');
  });

  test('only tests and testing/ import a testing entry', () => {
    const violations = edges()
      .filter(({ path }) => !isTest(path) && !path.includes('/testing/'))
      .filter(({ specifier }) => /^@flotilla\/[^/]+\/testing$/.test(specifier) || /(^|\/)testing\//.test(specifier))
      .map(({ path, specifier }) => `${path} imports ${specifier}`);
    expect(report(violations, 'production code must not need test helpers: move what it needs out of testing/')).toBe(
      '',
    );
  });
});
