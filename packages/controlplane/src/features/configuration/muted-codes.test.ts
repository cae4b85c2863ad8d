/** Tests that a mistyped code in `mutedProblems` is refused before the log, and not by the state machine. */
import { expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { findContentErrors } from './content-checks.ts';

const settings = { mutedProblems: ['pool-down', 'site-failing:shop.test', 'site-fails'] };

it.each([
  { kind: 'document', value: { settings }, path: 'settings.mutedProblems[2]' },
  { kind: 'settings', value: settings, path: 'mutedProblems[2]' },
])('reports an unknown code at $path', ({ path, ...content }) => {
  expect(findContentErrors(content).map((error) => error.path)).toEqual([path]);
});

it('applies a log entry with a code that only a later version knows', () => {
  const log = new TestLog();
  log.join('n1');
  expect(log.run({ type: 'config.replace', document: { settings } })).toMatchObject({ ok: true, changed: true });
});
