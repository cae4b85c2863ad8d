/** Tests when a deployment gives up on a server that keeps failing its check. */
import { expect, it } from 'vitest';
import { StartLimit, type Symptom } from './start-limit.ts';

/** Returns the second at which the deployment gives up, within five minutes. */
function givesUpAt(symptomAt: (second: number) => Symptom | undefined): number | undefined {
  const limit = new StartLimit();
  const seconds = Array.from({ length: 300 }, (_, second) => second);
  return seconds.find((second) => limit.judge(symptomAt(second), second * 1_000) !== null);
}

it('gives up on a release that never opens its port, or only returns server errors', () => {
  expect(givesUpAt(() => 'closed port')).toBe(90);
  expect(givesUpAt(() => 'server error')).toBe(40);
});

it('waits for a release that makes progress', () => {
  const slowStart = (second: number) => (second < 80 ? 'closed port' : second < 110 ? 'server error' : undefined);
  expect(givesUpAt(slowStart)).toBeUndefined();
});
