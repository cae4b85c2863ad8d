/** Tests when the traffic of a site counts as failing, and when that ends. */
import { addFailures, ANY_REQUEST, type FailureReason, type Failures } from '@flotilla/shared';
import { rounds } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { SiteAccount } from './site-account.ts';
import { emptyTally, SLICE_MS } from './tally.ts';

/** The traffic of one slice. */
interface Traffic {
  /** The successes of a backend, and their kinds. */
  readonly good?: number;
  readonly worked?: readonly string[];
  /** The failures, which take turns among the clients and kinds. */
  readonly bad?: number;
  readonly clients?: number;
  readonly kinds?: readonly string[];
  readonly reason?: FailureReason;
  /** Further requests: their clients give up, they get 404, they are cache hits, or the cache hides their failure. */
  readonly left?: number;
  readonly notFound?: number;
  readonly hits?: number;
  readonly hidden?: number;
  /** Further failures, which one bot provokes. */
  readonly provoked?: number;
}

const times = (count: number, ...slices: Traffic[]): Traffic[] => Array.from({ length: count }, () => slices).flat();
const minute = (traffic: Traffic): Traffic[] => [traffic, ...times(11, {})];
const MARKS = { outage: 'F', errors: 'w', leaving: 'L' };
const [PAGE, ODD] = ['GET /page', 'GET /%00'];

/** Returns a character for each slice: `F` for an outage, `w` for a warning, `L` if clients are leaving, or a dot. */
function play(slices: readonly Traffic[]): string {
  const account = new SiteAccount();
  let turn = 0;
  const marks = slices.map((traffic, at) => {
    const { good = 0, bad = 0, clients = 8, kinds = [PAGE], reason = 'server-error' } = traffic;
    const { left = 0, notFound = 0, hits = 0, hidden = 0, provoked = 0, worked = good > 0 ? [PAGE] : [] } = traffic;
    const tested = good + bad + left + notFound + hidden + provoked;
    const tally = {
      ...emptyTally(),
      requests: tested + hits,
      tested,
      refused: notFound,
      worked: good > 0 ? [ANY_REQUEST, ...worked] : [...worked],
    };
    const fail = (total: number, fields: Partial<Failures>): void => {
      for (let count = 0; count < total; count++, turn++) {
        const row = { reason, client: `10.0.0.${turn % clients}`, kinds: [kinds[turn % kinds.length]!] };
        addFailures(tally.failures, { ...row, isHidden: false, count: 1, ...fields });
      }
    };
    fail(bad, {});
    fail(left, { reason: 'client-gave-up' });
    fail(hidden, { isHidden: true });
    fail(provoked, { client: 'bot', kinds: [ODD] });
    account.add(tally);
    account.closeSlice((at + 1) * SLICE_MS);
    return account.worst === undefined ? '.' : MARKS[account.worst.rule];
  });
  return marks.join('');
}

const named = (prefix: string, count: number, suffix = ''): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${String.fromCodePoint(97 + at)}${suffix}`);
const WIKI = named('GET /wiki/', 20);
const ONE_CLIENT = { bad: 50, clients: 1 };
const HOME = { kinds: ['GET /'] };
const NO_BACKEND = { reason: 'no-backend', kinds: ['pool a'] } as const;
const HANDSHAKES = { reason: 'handshake-failed', kinds: ['certificate https/shop'] } as const;

it.each<[string, Traffic[], RegExp]>([
  ['all requests of several clients fail', times(6, { bad: 5 }), /^\.\.F+$/],
  ['three users fail beside a monitor', times(6, { bad: 3, clients: 3, good: 1 }), /^\.\.wF+$/],
  ['an office fails on many pages', times(9, { bad: 10, clients: 1, kinds: WIKI, good: 1, notFound: 2 }), /^\.\.F+$/],
  ['the home page fails for the only client', times(9, { ...ONE_CLIENT, ...HOME }), /^\.\.F+$/],
  [
    'an office gets neither the home page nor its API',
    times(9, { ...ONE_CLIENT, kinds: ['GET /', ...named('POST /', 5)] }),
    /^\.\.F+$/,
  ],
  ['the only client finds no backend', times(9, { ...ONE_CLIENT, ...NO_BACKEND }), /^\.\.F+$/],
  ['a fifth of a busy site fails', times(6, { good: 4_000, bad: 1_000, clients: 500 }), /^\.\.F+$/],
  ['a busy site begins to fail', [{ good: 500, bad: 1 }, ...times(6, { bad: 500 })], /^\.{3}F+$/],
  ['visitors fail beside a bot', times(6, { good: 50, bad: 20, provoked: 900 }), /^\.\.F+$/],
  ['the one request of each minute fails', times(11, ...minute({ bad: 1, clients: 1, ...HOME })), /^\.{24}w+F+$/],
  ['half of a quiet site fails', times(30, { good: 1, bad: 1 }), /^\.{9}F+$/],
  ['a small part has no backend', times(20, { good: 1_000, bad: 2, ...NO_BACKEND }), /^\.\.F+$/],
  ['all that the cache does not have fails', times(6, { hits: 1_000, bad: 10 }), /^\.\.F+$/],
  ['clients give up on a site that hangs', times(6, { left: 20 }), /^\.\.F+$/],
  ['all clients reject a certificate', times(6, { bad: 10, good: 1, ...HANDSHAKES }), /^\.\.F+$/],
  ['many clients fail on odd URLs', times(6, { bad: 10, kinds: [ODD] }), /^\.\.F+$/],
])('reports an outage without interruption if %s', (_, slices, expected) => {
  expect(play(slices)).toMatch(expected);
});

it.each<[string, Traffic]>([
  ['a bot is alone with odd requests', { ...ONE_CLIENT, kinds: named('GET /', 20, '.php') }],
  ['a bot tries the IDs of one page', { ...ONE_CLIENT, kinds: ['GET /item/*'] }],
  ['a bot fails on many pages while visitors are served', { ...ONE_CLIENT, kinds: WIKI, good: 2 }],
  ['a bot fails on the home page while visitors get hits', { ...ONE_CLIENT, ...HOME, hits: 5 }],
  ['one client provokes errors on a busy site', { good: 100, provoked: 5_000, bad: 1 }],
  [
    'a scanner fails on pages among odd URLs',
    {
      ...ONE_CLIENT,
      kinds: named('GET /', 12).map((kind, at) => (at % 3 === 0 ? kind : `${kind}.php`)),
    },
  ],
  ['three scanners post to the home page', { bad: 3, clients: 3, kinds: ['POST /'] }],
  ['a few old devices reject the certificate', { bad: 2, ...HANDSHAKES }],
  ['four bots are alone', { bad: 20, clients: 4, kinds: [ODD] }],
  ['one client finds no backend in a pool', { good: 5, ...ONE_CLIENT, ...NO_BACKEND }],
  ['one scanner breaks off handshakes', { ...ONE_CLIENT, ...HANDSHAKES }],
  ['the cache hides nearly all failures', { hidden: 60, bad: 4 }],
  ['the cache hides the few requests that are no hits', { hidden: 2, hits: 5_000 }],
])('only warns if %s', (_, traffic) => {
  expect(play(times(20, traffic))).toMatch(/^\.\.w+$/);
});

it.each<[string, Traffic[]]>([
  ['two percent fail', times(20, { good: 980, bad: 20 })],
  ['most requests get 404, and a few fail', times(20, { good: 30, notFound: 950, bad: 20 })],
  ['a burst falls into two slices', [...times(2, { good: 50, bad: 400 }), ...times(6, { good: 500 })]],
  ['a quiet site has rare errors', times(20, { bad: 1 }, ...times(9, { good: 1 }))],
  ['clients leave long polls', times(20, { good: 80, left: 20 })],
  ['two scanners come to a service that was scaled to zero', times(2, { bad: 1, ...NO_BACKEND }, {}, {})],
  ['a scanner breaks off handshakes while visitors get hits', times(20, { bad: 20, ...HANDSHAKES, hits: 20 })],
  ['monitors check the certificate of an idle site', times(20, { bad: 2, ...HANDSHAKES }, {}, {})],
])('reports nothing if %s', (_, slices) => {
  expect(play(slices)).toMatch(/^\.+$/);
});

const OUTAGE = times(4, { bad: 50 });

it.each<[string, Traffic[], RegExp]>([
  ['soon after a recovery', times(8, { good: 50 }), /^FF\.+$/],
  ['although the usual errors remain', times(8, { good: 96, bad: 4 }), /^FF\.+$/],
  ['although a bot still provokes errors', times(8, { good: 50, provoked: 50 }), /^F+w+$/],
  ['not in an hour of silence, but with the first success', [...times(720, {}), { good: 1 }], /^F{720}\.$/],
  ['not because scanners get 404', times(20, { notFound: 50 }), /^F+$/],
  ['not because of cache hits', times(20, { hits: 50 }), /^F+$/],
  ['not because other pages and images work', times(200, { good: 200, worked: [...WIKI, 'GET /*.png'] }), /^F+$/],
  ['after a day in which only other pages were requested', [...times(17_279, {}), { good: 1, worked: [] }], /^F+\.$/],
])('ends an outage %s', (_, after, expected) => {
  expect(play([...OUTAGE, ...after]).slice(OUTAGE.length)).toMatch(expected);
});

it.each<[string, Traffic, readonly string[], RegExp]>([
  ['a whole site, by other pages', { bad: 10, clients: 1, kinds: WIKI }, named('GET /news/', 3), /\.$/],
  ['a whole site, by images', { bad: 10, clients: 1, kinds: WIKI }, named('GET /', 20, '.png'), /F$/],
  ['a whole site, by a monitor', { bad: 10, clients: 1, kinds: WIKI }, ['GET /health'], /F$/],
  ['all products, by other products', { bad: 20, good: 50, kinds: WIKI }, ['GET /wiki/x', 'GET /wiki/y'], /\.$/],
  ['all products, by other pages', { bad: 20, good: 50, kinds: WIKI }, named('GET /news/', 9), /F$/],
  ['some pages, by the others', { bad: 20, good: 50, kinds: named('GET /', 7) }, named('GET /x', 9), /F$/],
  ['a cart, by the URL of a bot', { bad: 20, good: 50, provoked: 30 }, [ODD], /F$/],
  ['handshakes, by one scanner', { bad: 10, ...HANDSHAKES }, ['client 10.0.0.1'], /F$/],
  ['handshakes, by several clients', { bad: 10, ...HANDSHAKES }, named('client ', 2), /\.$/],
])('decides on the end of the outage of %s', (_, outage, worked, expected) => {
  expect(play([...times(4, outage), ...times(20, { good: worked.length, worked })])).toMatch(expected);
});

it.each<[string, Traffic]>([
  ['was stopped', { bad: 50, ...NO_BACKEND }],
  ['has failed all requests', { bad: 50, kinds: ['GET /*.png'] }],
])('still waits for a broken page after the backend %s for a while', (_, interruption) => {
  const before = [...times(4, { good: 50, worked: [], bad: 20 }), ...times(8, interruption)];
  const after = (...worked: string[]) => play([...before, ...times(9, { good: 50, worked })]).at(-1);
  expect([after('pool a', 'GET /*.png'), after('pool a', 'GET /*.png', PAGE)]).toEqual(['F', '.']);
});

it('does not wait for the URL of a bot whose errors came just before an outage', () => {
  const outage = [...times(4, { good: 5, worked: [], provoked: 50 }), ...times(5, { bad: 5, ...NO_BACKEND })];
  expect(play([...outage, ...times(9, { good: 5, worked: ['pool a'] })])).toMatch(/^\.\.w+F+w*\.+$/);
});

it('ends the warning about a bot after ten calm minutes, but not that about a failure which the cache has hidden', () => {
  const after = times(130, { good: 1, worked: [] });
  expect(play([...times(4, { provoked: 9 }), ...after])).toMatch(/^\.\.w{121}\.+$/);
  expect(play([...times(4, { hidden: 9 }), ...after])).toMatch(/^\.\.w+$/);
});

it('never ends a problem unless a request has succeeded since it began', () => {
  const count = fc.constantFrom(0, 0, 0, 1, 5, 60);
  const good = fc.constantFrom(0, 0, 0, 0, 1, 60);
  const others = { notFound: count, left: count, hits: count, hidden: count };
  const traffic = fc.record({ good, bad: count, ...others, clients: fc.constantFrom(1, 8) });
  const phases = fc.array(fc.tuple(fc.integer({ min: 1, max: 12 }), traffic), { minLength: 3, maxLength: 8 });
  let endsCount = 0;
  const property = fc.property(phases, (list) => {
    const slices = list.flatMap(([length, item]) => times(length, item));
    for (const { index, 0: run } of play(slices).matchAll(/F+(?=[^F])|w+(?=[.L])/g)) {
      expect(slices.slice(index, index + run.length + 1).some((slice) => slice.good !== 0)).toBe(true);
      endsCount++;
    }
  });
  fc.assert(property, { numRuns: rounds(150, 5_000) });
  expect(endsCount).toBeGreaterThan(0);
});

it('keeps one problem while the share of failures moves around the limit', () => {
  const of = (bad: number): Traffic => ({ good: 100 - bad, bad, clients: 50 });
  expect(play(times(10, ...times(4, of(18)), ...times(4, of(6))))).toMatch(/^\.\.F+$/);
});

it('keeps one problem while the share of clients that give up moves around its limit, and ends it later', () => {
  const leaving = (count: number, left: number) => times(count, { good: 100 - left, left });
  const slices = times(5, ...leaving(4, 35), ...leaving(3, 20));
  expect(play(slices)).toMatch(/^\.\.L+$/);
  expect(play([...slices, ...leaving(9, 20)])).toMatch(/^\.\.L+\.{3,}$/);
});

it.each<[string, Traffic]>([
  ['all requests get errors', { bad: 100 }],
  ['the site hangs', { left: 100 }],
  ['fewer requests get errors than clients leave', { good: 35, bad: 25, left: 40 }],
])('begins and ends the outage of a site with long polls if %s', (_, outage) => {
  const usual = times(10, { good: 60, left: 40 });
  expect(play([...usual, ...times(8, outage), ...usual])).toMatch(/^\.\.L+w?F{6,}w*L{2,}$/);
});
