/**
 * What is released stays as it is: nodes of that version apply the same log as ours. One line per place of every schema, as it
 * was at each released level: its order, bounds and default are part of what is stored and hashed.
 *
 * A difference means that something came without its level: `since`, `oneOf` and `widened` in the schemas give it one. When the
 * feature level goes up, the former one is released: the first run writes its file, to be committed.
 */
import { existsSync, readFileSync } from 'node:fs';
import { ConfigSchema, schemaAt } from '@flotilla/shared/schema';
import type { TSchema } from 'typebox';
import { expect, it } from 'vitest';
import { featureLevel } from '../limits.ts';
import type { CommandType } from '../state/commands.ts';
import { COMMAND_SCHEMAS, commandLevel } from './registry.ts';

/** The first release: 43d2a31. */
const FIRST_RELEASED = 3;
const RELEASED = Array.from({ length: featureLevel - FIRST_RELEASED }, (_, at) => FIRST_RELEASED + at);

interface Place {
  readonly properties?: Readonly<Record<string, Place>>;
  readonly items?: Place;
  readonly anyOf?: readonly Place[];
}

function* linesOf(path: string, { properties, items, anyOf, ...own }: Place): Generator<string> {
  const facts = Object.entries(own).filter(([name]) => name !== 'description' && !name.startsWith('x-'));
  facts.sort(([a], [b]) => (a < b ? -1 : 1));
  yield `${path} ${JSON.stringify(Object.fromEntries(facts))}`;
  for (const [name, one] of Object.entries(properties ?? {})) yield* linesOf(`${path}.${name}`, one);
  if (items !== undefined) yield* linesOf(`${path}[]`, items);
  for (const one of anyOf ?? []) yield* linesOf(`${path}?`, one);
}

it.each(RELEASED)('level %i is what was released', async (level) => {
  const file = new URL(`../../testdata/level-${level}.txt`, import.meta.url);
  const recorded = existsSync(file) ? readFileSync(file, 'utf8') : '';
  // The order in which features register their commands has no effect, so the commands are compared in the recorded order.
  const commands = [...COMMAND_SCHEMAS]
    .filter(([type]) => commandLevel(type as CommandType) <= level)
    .sort(([a], [b]) => recorded.indexOf(`\n${a} `) - recorded.indexOf(`\n${b} `));
  const schemas: [string, TSchema][] = [['config', ConfigSchema], ...commands];
  const lines = schemas.flatMap(([name, schema]) => [...linesOf(name, schemaAt(schema, level))]);
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot(`../../testdata/level-${level}.txt`);
});
