/** Tests that the test files with the most CPU time are queued apart, with cheaper files between them. */
import { expect, it } from 'vitest';
import { spreadHeavyFiles } from './heavy-files.ts';

const heavy = (name: string, tier = 'integration') => ({ name, tier, seconds: 100, cpuSeconds: 100 });
const light = (name: string, seconds: number, tier = 'integration') => ({ name, tier, seconds, cpuSeconds: 1 });
const orderOf = (...files: ReturnType<typeof light>[]): string =>
  spreadHeavyFiles(files)
    .map(({ name }) => name)
    .join('');

it('queues enough light files between two heavy ones, and counts a very long file for only one worker', () => {
  const others = [light('a', 900), light('b', 90), light('c', 80), light('d', 70)];
  expect(orderOf(heavy('A'), heavy('B'), ...others)).toBe('AabcBd');
});

it('starts heavy files first if there are too few light ones', () => {
  expect(orderOf(heavy('A'), heavy('B'), light('a', 10))).toBe('BAa');
  expect(orderOf(heavy('A'), heavy('B'))).toBe('AB');
});

it('neither moves nor counts the files of other tiers', () => {
  const others = [light('x', 100, 'unit'), light('y', 100, 'unit'), heavy('Z', 'exclusive'), light('b', 10)];
  expect(orderOf(heavy('A'), heavy('B'), light('a', 100), ...others)).toBe('BAaxyZb');
});
