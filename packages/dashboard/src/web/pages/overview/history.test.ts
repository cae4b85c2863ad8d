/** Tests how samples are joined, ranked and prepared for drawing. */
import { expect, it } from 'vitest';
import {
  busiest,
  type History,
  historyOf,
  isolated,
  isOutranked,
  joined,
  namedKeys,
  spanOf,
  stacked,
  valueAt,
  type Values,
} from './history.ts';
import { styled } from './plots.ts';

const STEP_MS = 5000;

const figures = (requests: Values) => {
  const none = requests.map(() => null);
  return { requests, errors: none, connections: none, p50Ms: requests, p99Ms: none, share: none };
};

/** Returns a response that ends at `step`, with the same lines as nodes and as backends. The first is also the total. */
function response(step: number, lines: Record<string, Values>, error: string | null = null): History {
  const [total = []] = Object.values(lines);
  return historyOf({
    stepMs: STEP_MS,
    firstMs: (step - total.length + 1) * STEP_MS,
    lastMs: step * STEP_MS,
    total: figures(total),
    nodes: Object.entries(lines).map(([id, values]) => ({ id, error, ...figures(values) })),
    backends: Object.entries(lines).map(([backend, values]) => ({ pool: 'api', backend, ...figures(values) })),
    others: null,
  });
}

it.each<[string, History, Values]>([
  ['the next step', response(1001, { a: [4] }), [null, null, 1, 2, 3, 4]],
  ['no new step', response(1000, { a: [] }), [null, null, null, 1, 2, 3]],
  ['a corrected step', response(1001, { a: [2, 30, 4] }), [null, null, 1, 2, 30, 4]],
  ['steps that now lack a node', response(1001, { a: [0, 0, 4] }, 'down'), [null, null, 1, 2, 3, 4]],
  ['steps that a restarted node has lost', response(1001, { a: [null, null, 4] }), [null, null, 1, 2, 3, 4]],
  ['a step after a pause', response(1003, { a: [6] }), [1, 2, 3, null, null, 6]],
  ['a step after a night of sleep', response(9000, { a: [9] }), [null, null, null, null, null, 9]],
])('joins %s by its time', (_, newer, expected) => {
  const { total, nodes, backends } = joined(response(1000, { a: [1, 2, 3] }), newer);
  for (const line of [total, nodes[0]!, backends[0]!]) expect(line.requests.slice(-6)).toEqual(expected);
});

it('keeps the line of a removed node for 15 minutes, and never more samples than that', () => {
  let history = response(1000, { a: [1], b: [1] });
  for (let step = 1001; step < 1180; step++) history = joined(history, response(step, { a: [1] }));
  expect(namedKeys(history.nodes)).toEqual(['a', 'b']);
  history = joined(history, response(1180, { a: [1] }));
  expect(namedKeys(history.nodes)).toEqual(['a']);
  expect(history.total.requests).toHaveLength(180);
});

it('sorts lines by name and not by traffic', () => {
  const { backends } = response(1, { b10: [9], b2: [5], b1: [1] });
  expect(namedKeys(backends)).toEqual(['api/b1', 'api/b2', 'api/b10']);
});

it.each<[Record<string, Values>, Record<string, Values>, boolean]>([
  [{ a: [10], b: [10] }, { b: [20], a: [10] }, false],
  [{ a: [10], b: [10] }, { a: [10], c: [14] }, false],
  [{ a: [10], b: [10] }, { a: [10], c: [16] }, true],
  [{ a: [10], b: [0] }, { a: [10] }, true],
  [{ a: [10], b: [0] }, { a: [10], b: [0] }, false],
])('decides whether %j is outranked by %j: %s', (shown, latest, expected) => {
  expect(isOutranked(response(1, shown), response(1, latest))).toBe(expected);
});

it('names the seven busiest nodes, prefers the visible ones, and sums the rest', () => {
  const lines = Object.fromEntries(Array.from({ length: 9 }, (_, index) => [`n${index + 1}`, [100 + index, null]]));
  const shown = busiest(response(1, lines).nodes, ['n1']);
  expect(namedKeys(shown)).toEqual(['n1', 'n4', 'n5', 'n6', 'n7', 'n8', 'n9']);
  expect(shown.at(-1)).toMatchObject({ requests: [203, null], p50Ms: [null, null] });
});

it.each([
  [0, 24],
  [3, 24],
  [100, 100],
  [180, 180],
])('shows %i known samples on an axis of %i steps', (known, steps) => {
  const values = Array.from({ length: 180 }, (_, index) => (index < 180 - known ? null : index));
  const span = spanOf(response(1000, { a: values }));
  expect((span.lastMs - span.firstMs) / STEP_MS + 1).toBe(steps);
  expect(valueAt(values, span, span.lastMs - STEP_MS)).toBe(known === 0 ? null : 178);
});

it('stacks layers, with a gap only if all of them are unknown', () => {
  const [lower, upper] = stacked([
    [1, null, null],
    [2, 3, null],
  ]);
  expect([lower, upper]).toEqual([
    [1, 0, null],
    [3, 3, null],
  ]);
});

it('finds the samples between two gaps', () => {
  expect(isolated([1, null, 0, null, 2, 3, null, 4])).toEqual([0, 2, 7]);
});

it('gives a pattern to lines whose color is already in the chart', () => {
  const { nodes } = response(1, { a: [1], b: [1], c: [1], d: [1] });
  const lines = styled(nodes, 'nodes', (key) => (key === 'b' ? 'red' : 'blue'));
  expect(lines.map(({ color, repeat }) => `${color} ${repeat}`)).toEqual(['blue 0', 'red 0', 'blue 1', 'blue 2']);
});
