/** A leader is listed once, at its first tick; the last tick of the one before it is no leadership. */
import { expect, it } from 'vitest';
import { Leadership } from './leadership.ts';

function told(leadership: Leadership, ticks: readonly (readonly [term: number, node: string])[]): string[] {
  return ticks.flatMap(([term, node], at) => {
    const led = leadership.ticked({ index: at + 1, timeMs: at, term, author: `node:${node}` });
    return led === null ? [] : [`${led.index} ${led.target}`];
  });
}

it('lists each leader once, from its first tick on', () => {
  const ticks = [
    [1, 'n1'],
    [1, 'n1'],
    [1, 'n1'],
    [3, 'n2'],
    [3, 'n2'],
    [3, 'n2'],
  ] as const;
  expect(told(new Leadership(), ticks)).toEqual(['1 n1', '4 n2']);
});

it('takes no tick that was passed on for a leader', () => {
  const ticks = [
    [1, 'n1'],
    [1, 'n1'],
    [2, 'n1'],
    [2, 'n2'],
    [2, 'n2'],
  ] as const;
  expect(told(new Leadership(), ticks)).toEqual(['1 n1', '4 n2']);
});

it('does not know since when the leader leads whose term began before a snapshot', () => {
  const leadership = new Leadership();
  leadership.forget();
  expect(
    told(leadership, [
      [5, 'n1'],
      [5, 'n1'],
      [6, 'n3'],
      [6, 'n3'],
    ]),
  ).toEqual(['3 n3']);
});
