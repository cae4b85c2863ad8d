/** Tests that no path or query remains in the stored reason of a deployment. */
import { expect, it } from 'vitest';
import { storedReason } from './stored-reason.ts';

it.each([
  ['GET https://u:p@shop.test/share/TOKEN?key=TOKEN gets 500 from web/a', 'GET https://shop.test… gets 500 from web/a'],
  ['its file /TOKEN.js gets status 404', 'its file … gets status 404'],
  ['a redirect to shop.test/TOKEN; b is better', 'a redirect to …; b is better'],
  ['web/a, web/b: (location="?key=TOKEN") web/a/TOKEN web/a?TOKEN', 'web/a, web/b: … … …'],
])('removes the paths and queries from %s', (text, expected) => {
  expect(storedReason(text, ['web'])).toBe(expected);
});
