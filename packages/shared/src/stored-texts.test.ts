/** Tests the rewording of stored texts, with messages that the validator really produces. */
import { expect, it } from 'vitest';
import { validateConfig } from './schema/validate.ts';
import { reword } from './stored-texts.ts';

function storedMessages(document: object): string[] {
  const result = validateConfig(document);
  return result.ok ? [] : result.errors.map(({ message }) => message);
}

it.each([
  [{ pools: [{ name: 7 }] }, 'must be a string, got 7'],
  [{ pools: [{ name: 'a', slowStartMs: 1.5 }] }, 'must be an integer, got 1.5'],
  [{ pools: [{ name: 'a', zzzzzzzz: 1 }] }, 'is not a known field'],
  [{ pools: {} }, 'must be a list, got an object'],
])('rewords the validation error of %j', (document, shown) => {
  const [stored = ''] = storedMessages(document);
  expect(stored).not.toBe(shown);
  expect(reword(stored)).toBe(shown);
});

it('leaves other texts, and texts that it has already reworded, unchanged', () => {
  for (const text of ['there is no pool api', 'must be a string, got 7', 'the configuration has 2 errors'])
    expect(reword(text)).toBe(text);
});
