/** Tests how leader changes are derived from ticks in the log. */
import { expect, it } from 'vitest';
import { Leadership } from './leadership.ts';

function reportedLeaders(leadership: Leadership, ticks: readonly (readonly [term: number, node: string])[]): string[] {
  return ticks.flatMap(([term, node], at) => {
    const led = leadership.ticked({ index: at + 1, timeMs: at, term, author: `node:${node}` });
    return led === null ? [] : [`${led.index} ${led.target}`];
  });
}

it('reports each leader once, at the index of its first tick', () => {
  const ticks = [
    [1, 'n1'],
    [1, 'n1'],
    [1, 'n1'],
    [3, 'n2'],
    [3, 'n2'],
    [3, 'n2'],
  ] as const;
  expect(reportedLeaders(new Leadership(), ticks)).toEqual(['1 n1', '4 n2']);
});

it('ignores a tick that was forwarded from the previous leader', () => {
  const ticks = [
    [1, 'n1'],
    [1, 'n1'],
    [2, 'n1'],
    [2, 'n2'],
    [2, 'n2'],
  ] as const;
  expect(reportedLeaders(new Leadership(), ticks)).toEqual(['1 n1', '4 n2']);
});

it('does not report a leader whose term may have started before a snapshot', () => {
  const leadership = new Leadership();
  leadership.forget();
  expect(
    reportedLeaders(leadership, [
      [5, 'n1'],
      [5, 'n1'],
      [6, 'n3'],
      [6, 'n3'],
    ]),
  ).toEqual(['3 n3']);
});
