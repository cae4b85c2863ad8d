/**
 * Enforces the boundaries between the features of the control plane, and between them and its core. A feature lists the
 * features that it uses in a `@dependsOn` tag, in the first comment of its `index.ts`.
 */
import { describe, expect, test } from 'vitest';
import { importsOf, isTest, read, report, resolveImport, sourceFiles, withoutComments } from './workspace.ts';

const SOURCES = 'packages/controlplane/src/';

/** The package's entries, `control.ts` and the two lists of features assemble the package, and may name any feature. */
const COMPOSITION = /^(index|state|provider|content-checks|control|features\/(index|state))\.ts$/;

/** The core serves the configuration to healthy backends, so these features are not optional. It may use their pure entries. */
const BASE_FEATURES = ['configuration', 'health'];

/** Where the core treats a command of a feature specially. The list must not grow. */
const KNOWN_TO_CORE = [
  'host/admitted.ts uses the command provider.update',
  'host/cluster-host.ts uses the command lease.release',
  'host/cluster-host.ts uses the command member.remove',
  // Below the floor no feature runs, so the gate announces members and reads holds itself.
  'node/gate/raise.ts uses the command member.announce',
  'node/gate/raise.ts uses the command member.liveness',
  'node/gate/refusal.ts uses the table leases',
  'recovery/recover.ts uses the command member.remove',
  'state-machine/essential.ts uses the command guard.shift',
];

/** A folder in `migrations` belongs to the feature of the same name. */
const featureOf = (path: string): string | undefined => /^(?:features|migrations)\/([\w-]+)\//.exec(path)?.[1];
const entryOf = (feature: string): string => `features/${feature}/index.ts`;
const pureEntryOf = (feature: string): string => `features/${feature}/state/index.ts`;

/** Paths are relative to `SOURCES`. */
const files = sourceFiles()
  .filter((path) => path.startsWith(SOURCES) && !isTest(path) && !path.includes('/testing/'))
  .map((path) => path.slice(SOURCES.length));
const features = [...new Set(files.flatMap((path) => featureOf(path) ?? []))];
const declared = new Map(
  features.map((name) => [name, /@dependsOn ([\w, -]*\w)/.exec(read(SOURCES + entryOf(name)))?.[1]?.split(', ') ?? []]),
);

const importedBy = (path: string): string[] =>
  importsOf(SOURCES + path)
    .filter((specifier) => specifier.startsWith('.'))
    .map((specifier) => resolveImport(SOURCES + path, specifier).slice(SOURCES.length));

const sources = new Map(files.map((path) => [path, withoutComments(read(SOURCES + path))]));

/** Matches the names of the members that a file adds to an interface by declaration merging. */
const membersOf = (type: string): RegExp =>
  new RegExp(String.raw`(?<=^ {2}interface ${type} \{\n(?: {4}.*\n|\n)*)^ {4}readonly (\w+)`, 'gm');

/** What a feature can reach without an import. The groups of the expressions contain the names. */
const BY_NAME = [
  {
    kind: 'table',
    defines: /new Table(?:<[^(]*>)?\('(\w+)'/g,
    // `state.table`, `{ table } = state` and `{ table }: ReadonlyState`.
    uses: /\bstate\.(\w+)|\{([\w\s,]+)\}(?: = [\w.#]*\bstate\b|: (?:Readonly)?State\b)/g,
  },
  { kind: 'service', defines: membersOf('MemberServices'), uses: /\bservice\('(\w+)'\)/g },
  { kind: 'hook', defines: membersOf('(?:State|Feature)Hooks'), uses: /\b(\w+)[:(,?]/g },
  { kind: 'notice', defines: membersOf('Notices'), uses: /\bnoti\w+(?:\.|\(')(\w+)|\bnotices: \{(.*?)\}/g },
  { kind: 'command', defines: /readonly type: '(\w+\.[\w.-]+)'/g, uses: /\btype(?::| ===) '([\w.-]+)'/g },
];

const namesIn = (path: string, pattern: RegExp): string[] =>
  [...(sources.get(path) ?? '').matchAll(pattern)].flatMap(([, ...groups]) => groups.join().match(/[\w.-]+/g) ?? []);

const named = BY_NAME.map(({ defines, ...rest }) => ({
  ...rest,
  owners: new Map(files.flatMap((path) => namesIn(path, defines).map((name) => [name, featureOf(path)] as const))),
}));

const namesUsedBy = (path: string) =>
  named.flatMap(({ kind, owners, uses: pattern }) =>
    namesIn(path, pattern).map((name) => ({
      to: owners.get(name),
      file: undefined,
      text: `${path} uses the ${kind} ${name}`,
    })),
  );

/** Every use of a feature from outside its folder. `from` is undefined for the core, and `file` for a use by name. */
const uses = files
  .filter((path) => !COMPOSITION.test(path))
  .flatMap((path) =>
    [
      ...importedBy(path).map((file) => ({ to: featureOf(file), file, text: `${path} imports ${file}` })),
      ...namesUsedBy(path),
    ].flatMap(({ to, ...use }) =>
      to === undefined || to === featureOf(path) ? [] : { ...use, from: featureOf(path), to },
    ),
  );

const texts = (found: typeof uses): string[] => found.map(({ text }) => text);

describe('features of the control plane', () => {
  test.each(BY_NAME)('are seen to use a $kind of another feature', ({ kind }) => {
    expect(texts(uses)).toContainEqual(expect.stringContaining(` uses the ${kind} `));
  });

  test('are imported only through their entries', () => {
    const deep = uses.filter(({ to, file }) => file !== undefined && file !== entryOf(to) && file !== pureEntryOf(to));
    expect(report(texts(deep), "export it from the feature's index.ts or state/index.ts, and import that")).toBe('');
  });

  test('use only the features that they declare', () => {
    const undeclared = uses.filter(({ from, to }) => from !== undefined && !declared.get(from)?.includes(to));
    expect(report(texts(undeclared), "add the feature to @dependsOn in the user's index.ts, or use a hook")).toBe('');
  });

  test('use all features that they declare', () => {
    const unused = [...declared].flatMap(([name, others]) =>
      others
        .filter((other) => !uses.some(({ from, to }) => from === name && to === other))
        .map((other) => `${name} does not use ${other}`),
    );
    expect(report(unused, 'remove it from @dependsOn')).toBe('');
  });

  test('do not depend on each other in a cycle', () => {
    const cycles = (name: string, path: readonly string[]): string[] =>
      path.includes(name)
        ? [[...path.slice(path.indexOf(name)), name].join(' → ')]
        : (declared.get(name) ?? []).flatMap((next) => cycles(next, [...path, name]));
    const found = new Set(features.flatMap((name) => cycles(name, [])));
    expect(report([...found], 'let the lower feature define a hook, which the higher one implements')).toBe('');
  });

  test('are unknown to the core, except for the pure entries of the base features', () => {
    const known = uses.filter(
      ({ from, to, file = pureEntryOf(to) }) =>
        from === undefined && !(BASE_FEATURES.includes(to) && file === pureEntryOf(to)),
    );
    expect([...new Set(texts(known))], 'define a hook in the core, and implement it in the feature').toEqual(
      KNOWN_TO_CORE,
    );
  });

  test.each([
    // Providers are not in the list: the package exports them.
    ['runtime', entryOf, ['features/index.ts', 'index.ts']],
    ['pure', pureEntryOf, ['features/state.ts']],
  ])('have their %s part registered', (_part, entry, lists) => {
    const parts = features.map(entry).filter((path) => files.includes(path));
    const listed = lists.flatMap(importedBy);
    expect(parts.length).toBeGreaterThan(0);
    expect(parts.filter((path) => !listed.includes(path))).toEqual([]);
  });
});
