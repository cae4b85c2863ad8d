/** Tests that the README shows the states and owners of the code, and that only its owner writes a field. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isLegal, STATE, TRANSITIONS } from './states.ts';

const SOURCES = join(import.meta.dirname, '..');
const read = (path: string): string => readFileSync(join(SOURCES, path), 'utf8');
const README = read('../README.md');

const MUTABLE_FIELD = /(?<=^ {2})\w+(?=:| =)/gm;
const WRITE = /\bexchange\.(\w+)(?:\.\w+)?(?: (?:[-+|&?]{1,2})?=\s|\+\+|--)|(?:\+\+|--)[\w.#]*exchange\.(\w+)/g;
const [unowned, ...sections] = /class Exchange (.*?) constructor\(/s
  .exec(read('request/exchange.ts'))![1]!
  .split('// ---- ');
const groups = sections.map((section) => {
  const [, owner, subject] = /(\S+): (.*) ----/.exec(section)!;
  return { owner, subject, fields: [...section.match(MUTABLE_FIELD)!] };
});

test('the chart in the README shows exactly the transitions of a request', () => {
  const arrows = Object.entries(TRANSITIONS).flatMap(([from, successors]) =>
    Object.entries(successors).map(([to, event]) => `${from} --> ${to}: ${event}`),
  );
  expect(README.match(/\w+ --> \w+: .*/g)).toEqual(arrows);
});

test('allows a retry only until the response is flushed, and an end in any state', () => {
  expect(isLegal(STATE.responding, STATE.connecting)).toBe(true);
  expect(isLegal(STATE.streaming, STATE.connecting)).toBe(false);
  expect(Object.values(STATE).every((state) => isLegal(state, STATE.done))).toBe(true);
});

test('the table in the README names the owner of every mutable field of an exchange', () => {
  expect(unowned!.match(MUTABLE_FIELD), 'move the field into the group of its owner').toBeNull();
  const rows = groups.map(({ owner, subject, fields }) => `| \`${owner}\` | ${subject} | \`${fields.join('`, `')}\` |`);
  expect(README.match(/^\| `\S+\.ts` .*/gm)).toEqual(rows);
});

test('only its owner writes a field of an exchange', () => {
  const foreign = globSync('{request,downstream,upstream}/**/*.ts', { cwd: SOURCES }).flatMap((path) =>
    Array.from(read(path).matchAll(WRITE), (match) => (match[1] ?? match[2])!)
      .filter((field) => groups.some(({ owner, fields }) => fields.includes(field) && owner !== path))
      .map((field) => `${path} writes ${field}`),
  );
  expect(foreign, 'call a function of the owner instead').toEqual([]);
});
