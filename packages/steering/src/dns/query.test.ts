/** Tests the cache of question names. `answer.test.ts` covers the rest of the parser. */
import { expect, it } from 'vitest';
import { wireName } from './names.ts';
import { readQuery } from './query.ts';

const HEADER = Buffer.from([0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0]);
const TYPE_AND_CLASS = Buffer.from([0, 1, 0, 1]);

it('reads the name of each question in lower case, even if more names than the cache holds have its length', () => {
  const names = Array.from({ length: 3_000 }, (_, at) => wireName(`az${1_000 + at}.example`));
  const read = (name: string) =>
    readQuery(Buffer.concat([HEADER, Buffer.from(name, 'latin1'), TYPE_AND_CLASS]))?.question?.name;
  expect(names.filter((name) => read(name.toUpperCase()) !== name || read(name) !== name)).toEqual([]);
});
