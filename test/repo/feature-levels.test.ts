/** The table in `feature-levels.ts` is the only place that knows the feature levels. */
import { commandLevel } from '@flotilla/controlplane/state';
import { FEATURE_LEVELS, FLOOR, LEVEL_OF, RELEASED_LEVELS } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { VERSION } from '../../scripts/versions.ts';
import { isTest, read, report, sourceFiles, withoutComments } from './workspace.ts';

const TABLE = 'packages/shared/src/feature-levels.ts';
/** Level 1 is that of a new cluster, and no feature depends on it. */
const NUMBER = String.raw`(?:[2-9]|[1-9]\d)\b`;
const LEVEL = String.raw`\b(?:level|(?:feature|cluster|supported|command|own|previous)Level)\b`;
const COMPARED = String.raw`\s*(?:[<>]=?|[!=]==)\s*`;
const LEVEL_NUMBER = new RegExp(
  [
    String.raw`\bconst (?:\w+_)?LEVEL(?:: number)? = ${NUMBER}`,
    String.raw`${LEVEL}(?:\((?:[^()]|\([^()]*\))*\))?(?: \?\? \d+\))?${COMPARED}${NUMBER}`,
    String.raw`\b${NUMBER}${COMPARED}[\w.?]*${LEVEL}`,
  ].join('|'),
  'g',
);

/** The code that meets levels below the floor: migrations, the state machine, the schemas and the gate. */
const READS_OLD_DATA = [
  /^packages\/[\w-]+\/src\/migrations\//,
  /^packages\/controlplane\/src\/(?:state|state-machine|features\/[\w-]+\/state)\//,
  // The simulator runs the state machine at every level.
  /^packages\/simulator\//,
  /^packages\/shared\/src\/schema\//,
  /^packages\/controlplane\/src\/(?:node\/gate\/|host\/floor\.ts$)/,
];

const sources = sourceFiles()
  .filter((path) => path !== TABLE && !isTest(path) && !path.includes('/testing/'))
  .map((path) => ({ path, code: withoutComments(read(path)) }));

test('lists consecutive levels, of which only the last is not released and belongs to the current version', () => {
  const levels = FEATURE_LEVELS.map(({ level }) => level);
  expect(levels).toEqual(levels.map((_, at) => FEATURE_LEVELS[0].level + at));
  expect(RELEASED_LEVELS).toEqual(FEATURE_LEVELS.slice(0, -1));
  for (const { commit } of RELEASED_LEVELS) expect(commit).toMatch(/^[0-9a-f]{40}$/);
  // A patch release has the level of the release that it repairs.
  expect(FEATURE_LEVELS.at(-1)?.version, 'package.json').toBe(`${VERSION.split('.', 2).join('.')}.0`);
});

test('finds only the current and the previous release in the changelog', () => {
  // A patch release has the level of the release that it repairs.
  const listed = new Set(read('CHANGELOG.md').match(/(?<=^## )\d+\.\d+/gm));
  const kept = FEATURE_LEVELS.slice(-2).map(({ version }) => version.split('.', 2).join('.'));
  expect([...listed], 'move what still holds of older ones to docs/upgrades-older.md').toEqual(kept.toReversed());
});

test('finds the version of every level in the table of docs/upgrades.md', () => {
  const lines = read('docs/upgrades.md').split('\n');
  expect(lines).toContain(`| oldest member | ${FEATURE_LEVELS.map(({ version }) => version).join(' | ')} |`);
  expect(lines).toContain(`| feature level | ${FEATURE_LEVELS.map(({ level }) => level).join(' | ')} |`);
});

test('gives each feature one level, and finds code that depends on it', () => {
  const names = FEATURE_LEVELS.flatMap(({ features }) => Object.keys(features));
  expect(names).toEqual(Object.keys(LEVEL_OF));
  const used = new Set(sources.flatMap(({ code }) => code.match(/(?<=\bLEVEL_OF\.)\w+/g) ?? []));
  const problems = names.filter((name) => !used.has(name));
  expect(report(problems, `remove the feature from ${TABLE}`)).toBe('');
});

// Members of a released version do not have a feature that is added to their level later.
test.each(RELEASED_LEVELS)('keeps the features of released level $level unchanged', async ({ level, features }) => {
  const lines = Object.keys(features).map((name) => `${name}\n`);
  await expect(lines.toSorted().join('')).toMatchFileSnapshot(`../compatibility/features/level-${level}.txt`);
});

test('finds no constant for a feature level and no comparison with its number outside the table', () => {
  const problems = sources.flatMap(({ path, code }) =>
    (code.match(LEVEL_NUMBER) ?? []).map((hit) => `${path}: ${hit}`),
  );
  expect(report(problems, `name the feature in ${TABLE}, and use LEVEL_OF.NAME`)).toBe('');
});

/** Returns the expressions in the code that name a level, each with that level. */
function namedLevels(code: string): (readonly [string, number])[] {
  const features = code.matchAll(/\bLEVEL_OF\.(\w+)/g);
  const commands = code.matchAll(/\bcommandLevel\('([\w.-]+)'\)/g);
  return [
    ...features.map(([hit, name]) => [hit, LEVEL_OF[name as keyof typeof LEVEL_OF]] as const),
    ...commands.map(([hit, type]) => [hit, commandLevel(type as Parameters<typeof commandLevel>[0])] as const),
    ...code.matchAll(/\bFIRST_RELEASE_LEVEL\b/g).map(([hit]) => [hit, FEATURE_LEVELS[0].level] as const),
  ];
}

test('finds levels up to the floor only in migrations, the state machine, the schemas and the gate', () => {
  const problems = sources
    .filter(({ path }) => path.startsWith('packages/') && !READS_OLD_DATA.some((pattern) => pattern.test(path)))
    .flatMap(({ path, code }) =>
      namedLevels(code).flatMap(([hit, level]) => (level <= FLOOR.level ? `${path}: ${hit}` : [])),
    );
  const remedy = `every running cluster has level ${FLOOR.level}: delete the check, or move a reader of old data to migrations`;
  expect(report(problems, remedy)).toBe('');
});
