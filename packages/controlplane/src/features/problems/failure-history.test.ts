/** Tests when the traffic of a site counts as failing, and when that ends. */
import type { OutcomeName } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { SiteHistory, SLICE_MS } from './failure-history.ts';

/** The traffic of one slice. */
interface Traffic {
  readonly good?: number;
  readonly bad?: number;
  readonly clients?: number;
  readonly outcome?: OutcomeName;
  /** The number of failures that the proxy threads report. */
  readonly sampled?: number;
  readonly doubtful?: number;
  /** Further requests, whose clients give up. */
  readonly left?: number;
}

const times = (count: number, ...slices: Traffic[]): Traffic[] => Array.from({ length: count }, () => slices).flat();
const minute = (traffic: Traffic): Traffic[] => [traffic, ...times(11, {})];

/** Returns a character for each slice: `F` if the site is failing at its end, `L` if clients are leaving, or a dot. */
function play(slices: readonly Traffic[]): string {
  const history = new SiteHistory();
  let sampleCount = 0;
  const marks = slices.map((traffic, at) => {
    const { good = 0, bad = 0, clients = 8, outcome = 'server-error', sampled = Math.min(bad, 500) } = traffic;
    const { left = 0, doubtful } = traffic;
    history.addCounts(good + bad + left, bad + left, doubtful);
    for (let count = 0; count < sampled + left; count++) {
      const client = `10.0.0.${sampleCount++ % clients}`;
      history.addSample({ client, outcome: count < sampled ? outcome : 'client-gave-up', isExcused: false });
    }
    history.closeSlice((at + 1) * SLICE_MS);
    if (history.outage !== null) return 'F';
    return history.leaving === null ? '.' : 'L';
  });
  return marks.join('');
}

it.each<[string, Traffic[], RegExp]>([
  ['all requests of one client fail', times(6, { bad: 50, clients: 1 }), /^\.\.F+$/],
  ['a fifth of a busy site fails', times(6, { good: 40_000, bad: 10_000 }), /^\.\.F+$/],
  ['a busy site begins to fail', [{ good: 500, bad: 1 }, ...times(6, { bad: 500 })], /^\.{3}F+$/],
  ['the one request of each minute fails', times(6, ...minute({ bad: 1, clients: 1 })), /^\.{24}F+$/],
  ['half of a quiet site fails', times(30, { good: 1, bad: 1 }), /^\.{10,12}F+$/],
  ['clients give up on a site that hangs', times(6, { bad: 20, outcome: 'client-gave-up' }), /^\.\.F+$/],
  ['a flood elsewhere takes all samples', times(6, { bad: 20, sampled: 0 }), /^\.\.F+$/],
])('reports a failing site without interruption if %s', (_, slices, expected) => {
  expect(play(slices)).toMatch(expected);
});

it.each<[string, Traffic[]]>([
  ['one client provokes errors on a busy site', times(20, { good: 100, bad: 5_000, clients: 1 })],
  ['one client provokes errors beside a few others', times(20, { good: 4, bad: 4, clients: 1 })],
  ['two percent fail', times(20, { good: 980, bad: 20 })],
  ['a burst falls into two slices', [...times(2, { good: 50, bad: 400 }), ...times(6, { good: 500 })]],
  ['a quiet site has rare errors', times(20, { bad: 1 }, ...times(9, { good: 1 }))],
  ['clients leave long polls', times(20, { good: 80, bad: 20, outcome: 'client-gave-up' })],
  ['a maintenance page responds', times(20, { bad: 100, outcome: 'maintenance' })],
  ['a maintenance page gets no samples', times(20, { bad: 100, sampled: 0, doubtful: 100 })],
  ['a route responds with 503 on purpose', times(20, { bad: 100, outcome: 'configured-error' })],
  ['clients exceed their own limits', times(20, { bad: 100, outcome: 'max-connections-per-client' })],
])('reports nothing if %s', (_, slices) => {
  expect(play(slices)).toMatch(/^\.+$/);
});

const OUTAGE = times(4, { bad: 50 });

it.each<[string, Traffic[], RegExp]>([
  ['ten seconds after a recovery', times(8, { good: 50 }), /^F\.+$/],
  ['although the usual errors remain', times(8, { good: 95, bad: 5 }), /^F\.+$/],
  ['although one client still provokes errors', times(8, { good: 50, bad: 50, clients: 1 }), /^F\.+$/],
  ['after half a minute without requests', times(8, {}), /^F{5}\.+$/],
  ['only once the share of failures is well below the limit', times(20, { good: 89, bad: 11 }), /^F+$/],
])('ends the problem %s', (_, after, expected) => {
  expect(play([...OUTAGE, ...after]).slice(OUTAGE.length)).toMatch(expected);
});

it('keeps one problem while the share of failures moves around the limit', () => {
  const slices = times(10, ...times(4, { good: 82, bad: 18 }), ...times(4, { good: 94, bad: 6 }));
  expect(play(slices)).toMatch(/^\.\.F+$/);
});

it('keeps one problem while the share of clients that give up moves around its limit, and ends it later', () => {
  const leaving = (count: number, bad: number) => times(count, { good: 100 - bad, bad, outcome: 'client-gave-up' });
  const slices = times(5, ...leaving(4, 35), ...leaving(3, 20));
  expect(play(slices)).toMatch(/^\.\.L+$/);
  expect(play([...slices, ...leaving(6, 20)])).toMatch(/^\.\.L+\.{3,}$/);
});

it.each<[string, Traffic]>([
  ['all requests get errors', { bad: 100 }],
  ['the site hangs', { left: 100 }],
  ['fewer requests get errors than clients leave', { good: 35, bad: 25, left: 40 }],
])('begins and ends the outage of a site with long polls if %s', (_, outage) => {
  const usual = times(10, { good: 60, left: 40 });
  expect(play([...usual, ...times(8, outage), ...usual])).toMatch(/^\.\.L+F{6,}L{2,}$/);
});
