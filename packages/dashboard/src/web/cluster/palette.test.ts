/** Tests that colors are easy to tell apart, and that a backend keeps its color. */
import { expect, it } from 'vitest';
import { ColorAssignment, PALETTE } from './palette.ts';

const names = (pool: string, count: number) => Array.from({ length: count }, (_, index) => `${pool}/b${index}`);

function assignmentOf(keys: readonly string[], stored: string | null = null): ColorAssignment {
  const assignment = new ColorAssignment(() => undefined);
  assignment.restore(stored);
  assignment.setExisting(keys);
  return assignment;
}

const slots = (assignment: ColorAssignment, keys: readonly string[]) => keys.map((key) => assignment.slotOf(key));

const linear = (hex: string): number[] =>
  [1, 3, 5]
    .map((start) => Number.parseInt(hex.slice(start, start + 2), 16) / 255)
    .map((value) => (value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4));
const dot = (a: number[], b: number[]) => a.reduce((sum, value, index) => sum + value * b[index]!, 0);
const luminance = (hex: string) => dot(linear(hex), [0.2126, 0.7152, 0.0722]);

/** Converts to the Oklab color space, in which a distance of 0.02 is just noticeable. */
function oklab(hex: string): number[] {
  const cones = [
    [0.4122, 0.5363, 0.0514],
    [0.2119, 0.6807, 0.1074],
    [0.0883, 0.2817, 0.63],
  ].map((row) => Math.cbrt(dot(row, linear(hex))));
  return [
    [0.2105, 0.7936, -0.0041],
    [1.978, -2.4286, 0.4506],
    [0.0259, 0.7828, -0.8087],
  ].map((row) => dot(row, cones));
}

it.each([
  ['light', 0, '#ffffff'],
  ['dark', 1, '#171d23'],
])('has colors that differ from each other and from the background in the %s theme', (_, theme, background) => {
  const colors = PALETTE.map((pair) => pair[theme]!);
  const contrast = (color: string) => (luminance(color) + 0.05) / (luminance(background) + 0.05);
  expect(colors.filter((color) => Math.max(contrast(color), 1 / contrast(color)) < 3)).toEqual([]);
  const distance = (a: string, b: string) => Math.hypot(...oklab(a).map((value, axis) => value - oklab(b)[axis]!));
  const similar = colors.flatMap((a) => colors.filter((b) => a < b && distance(a, b) < 0.12).map((b) => `${a} ${b}`));
  expect(similar).toEqual([]);
});

it('gives a small cluster the same distinct colors in every browser, whichever page asks first', () => {
  const keys = [...names('api', 7), ...names('shop', 5)];
  const first = slots(assignmentOf(keys), keys);
  expect(new Set(first).size).toBe(keys.length);
  expect(slots(assignmentOf(keys.toReversed()), keys.toReversed()).toReversed()).toEqual(first);
});

it('gives distinct colors to the backends of each small pool among 10,000 backends', () => {
  const pools = Array.from({ length: 1000 }, (_, index) => names(`p${index}`, 10));
  const assignment = assignmentOf(pools.flat());
  // The first backend of every pool comes first, as in a table that is sorted by name of the backend.
  for (let index = 0; index < 10; index++) for (const pool of pools) assignment.slotOf(pool[index]!);
  expect(pools.filter((pool) => new Set(slots(assignment, pool)).size < pool.length)).toEqual([]);
});

it('avoids the colors of the other lines of a chart', () => {
  const keys = names('api', 100);
  const assignment = assignmentOf(keys);
  slots(assignment, keys.slice(0, 24));
  const shown = [...keys.slice(0, 6), keys[99]!];
  expect(new Set(shown.map((key) => assignment.slotOf(key, shown))).size).toBe(shown.length);
});

it('keeps colors stable and distinct through 1,000 replacements of a backend, with bounded storage', () => {
  const stable = names('api', 3);
  let assignment = assignmentOf(stable);
  const before = slots(assignment, stable);
  for (let round = 0; round < 1000; round++) {
    const keys = [`api/a${round}`, `api/a${round + 1}`, ...stable];
    if (round % 100 === 0) assignment = assignmentOf(keys, assignment.serialize());
    assignment.setExisting(keys);
    expect(slots(assignment, stable)).toEqual(before);
    expect(new Set(slots(assignment, keys)).size).toBe(keys.length);
  }
  expect(JSON.parse(assignment.serialize())).toHaveLength(205);
});

it('returns its color to a backend that was removed for a while', () => {
  const assignment = assignmentOf(['api/a', 'api/b']);
  assignment.setExisting(['api/b', 'api/c']);
  assignment.setExisting(['api/a', 'api/b', 'api/c']);
  expect(slots(assignment, ['api/a', 'api/b', 'api/c'])).toEqual([0, 1, 2]);
});

it.each(['{', '7', '[7]', '[["api/a",99]]', '[["api/a","length"]]'])('ignores the stored value %s', (stored) => {
  expect(assignmentOf(['api/a'], stored).slotOf('api/a')).toBe(0);
});
