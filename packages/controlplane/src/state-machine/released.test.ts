/**
 * Checks that the schemas of released feature levels never change, because released versions apply the same log. Each
 * recorded line describes one schema node. Its order, bounds and default affect what is stored and hashed.
 *
 * A failure means that a schema changed without a feature level: use `since`, `oneOf` or `widened`. After the feature
 * level is raised, the first run records the previous level in a new file, which must be committed.
 */
import { existsSync, readFileSync } from 'node:fs';
import { LEVEL_OF, RELEASED_LEVELS } from '@flotilla/shared';
import { ConfigSchema, ListenerSchema, RouteSchema, schemaAt } from '@flotilla/shared/schema';
import type { TSchema } from 'typebox';
import { expect, it } from 'vitest';
import type { CommandType } from '../state/commands.ts';
import { COMMAND_SCHEMAS, commandLevel } from './registry.ts';

interface SchemaNode {
  readonly properties?: Readonly<Record<string, SchemaNode>>;
  readonly items?: SchemaNode;
  readonly anyOf?: readonly SchemaNode[];
}

function* linesOf(path: string, { properties, items, anyOf, ...own }: SchemaNode): Generator<string> {
  const facts = Object.entries(own).filter(([name]) => name !== 'description' && !name.startsWith('x-'));
  facts.sort(([a], [b]) => (a < b ? -1 : 1));
  yield `${path} ${JSON.stringify(Object.fromEntries(facts))}`;
  for (const [name, child] of Object.entries(properties ?? {})) yield* linesOf(`${path}.${name}`, child);
  if (items !== undefined) yield* linesOf(`${path}[]`, items);
  for (const child of anyOf ?? []) yield* linesOf(`${path}?`, child);
}

it.each(RELEASED_LEVELS)('keeps the schemas of released level $level unchanged', async ({ level }) => {
  const file = new URL(`../../testdata/level-${level}.txt`, import.meta.url);
  const recorded = existsSync(file) ? readFileSync(file, 'utf8') : '';
  // The order in which features register their commands has no effect, so the commands are compared in the recorded
  // order.
  const commands = [...COMMAND_SCHEMAS]
    .filter(([type]) => commandLevel(type as CommandType) <= level)
    .sort(([a], [b]) => recorded.indexOf(`\n${a} `) - recorded.indexOf(`\n${b} `));
  const schemas: [string, TSchema][] = [['config', ConfigSchema], ...commands];
  const lines = schemas.flatMap(([name, schema]) => [...linesOf(name, schemaAt(schema, level))]);
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot(`../../testdata/level-${level}.txt`);
});

// A guard stores these objects as text with all defaults, and must still recognize them after the level has risen.
it.each([
  { name: 'a listener', schema: ListenerSchema, level: LEVEL_OF.siteGuards },
  { name: 'the match of a route', schema: RouteSchema.properties.match, level: LEVEL_OF.guardEdits },
])('adds only sparse fields to $name after level $level', ({ schema, level }) => {
  const defaultedFields = (node: TSchema): string[] =>
    [...linesOf('', node)]
      .filter((line) => line.includes('"default":'))
      .map((line) => line.slice(0, line.indexOf(' ')))
      .filter((path) => !path.includes('[]'));
  expect(defaultedFields(schema)).not.toEqual([]);
  expect(defaultedFields(schema)).toEqual(defaultedFields(schemaAt(schema, level)));
});
