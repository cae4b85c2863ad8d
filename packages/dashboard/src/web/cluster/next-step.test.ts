/** Tests where the link of a problem leads. */
import { expect, it } from 'vitest';
import { nextPage } from './next-step.ts';

it.each([
  ['flotilla failures --pool shop', 'failures', 'shop'],
  ['flotilla failures --host shop.example.com', 'failures', undefined],
  ['flotilla top', 'busiest', undefined],
])('links "%s" to the backends for a viewer, who may not open the page of that command', (next, page, pool) => {
  const problem = { code: 'site-failing', subject: 'shop.example.com', next } as const;
  expect(nextPage(problem, { role: 'operator' })[0]).toBe(page);
  expect(nextPage(problem, { role: 'viewer' })).toEqual(['backends', { pool }]);
});
