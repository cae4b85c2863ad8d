/** Checks that the manual describes every code of a problem. */
import { readFileSync } from 'node:fs';
import { PROBLEM_CODES } from '@flotilla/shared';
import { expect, it } from 'vitest';

it('lists exactly the codes of problems in the table of docs/problems.md', () => {
  const page = readFileSync(new URL('../../docs/problems.md', import.meta.url), 'utf8');
  const cells = page.slice(page.indexOf('## Codes')).match(/^\| `[^|]+/gm) ?? [];
  expect(
    cells
      .join()
      .match(/[a-z-]+(?=`)/g)
      ?.toSorted(),
  ).toEqual(PROBLEM_CODES.toSorted());
});
