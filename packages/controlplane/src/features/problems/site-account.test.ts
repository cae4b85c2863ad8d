/** Tests when the traffic of a site counts as failing, and when that ends. */
import { rounds } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { SiteAccount } from './site-account.ts';
import { addFailed, countClient, emptyTally, type Reason, SLICE_MS, type Tally } from './tally.ts';

/** The traffic of one slice. */
interface Traffic {
  readonly good?: number;
  readonly bad?: number;
  readonly clients?: number;
  readonly reason?: Reason;
  /** The number of failures that the proxy threads report. */
  readonly sampled?: number;
  readonly doubtful?: number;
  /** Further requests, whose clients give up. */
  readonly left?: number;
  /** The number of requests that get a 4xx status, in addition to `good` and `bad`. */
  readonly notFound?: number;
  /** Failed handshakes without a known fault. */
  readonly handshakes?: number;
  readonly openClients?: readonly string[];
  readonly more?: Partial<Tally>;
}

const times = (count: number, ...slices: Traffic[]): Traffic[] => Array.from({ length: count }, () => slices).flat();
const minute = (traffic: Traffic): Traffic[] => [traffic, ...times(11, {})];

/** Returns a character for each slice: `F` if the site is failing at its end, `L` if clients are leaving, or a dot. */
function play(slices: readonly Traffic[]): string {
  const account = new SiteAccount();
  let clientCount = 0;
  const tallyOf = (traffic: Traffic): Tally => {
    const { good = 0, bad = 0, clients = 8, reason = 'server-error', sampled = Math.min(bad, 500) } = traffic;
    const { left = 0, doubtful = 0, notFound = 0, handshakes = 0, openClients = [] } = traffic;
    const counts = { answered: good + notFound, served: good, failures: bad + left, doubtful };
    const tally = { ...emptyTally(), ...counts, openClients: [...openClients], ...traffic.more };
    const nextClient = (): string => `10.0.0.${clientCount++ % clients}`;
    for (let count = 0; count < sampled + left; count++)
      addFailed(tally, nextClient(), count < sampled ? reason : 'client-gave-up');
    for (let count = 0; count < handshakes; count++) countClient(tally.handshakes, nextClient());
    return tally;
  };
  const marks = slices.map((traffic, at) => {
    account.add(tallyOf(traffic));
    account.closeSlice((at + 1) * SLICE_MS);
    if (account.outage !== null) return 'F';
    return account.leaving === null ? '.' : 'L';
  });
  return marks.join('');
}

const ONE_CLIENT = { bad: 50, clients: 1 };
const [PAGE, ODD_TARGET, ROBOTS] = [1, 2, 3];
/** These are for a site that has been served. */
const PAGE_FAILS = { wasServed: true, failedTargets: [PAGE], hasWorked: true };
const ODD_FAILS = { wasServed: true, failedTargets: [ODD_TARGET] };
const NEW_TLS = { acceptedOffers: [1], failedOffers: [2] };
const success = (...servedTargets: number[]): Traffic => ({ good: servedTargets.length, more: { servedTargets } });

it.each<[string, Traffic[], RegExp]>([
  ['all requests of several clients fail', times(6, { bad: 5 }), /^\.\.F+$/],
  ['all requests of the only client fail', times(9, ONE_CLIENT), /^\.{5}F+$/],
  ['that client also has an open connection', times(9, { ...ONE_CLIENT, openClients: ['10.0.0.0'] }), /^\.{5}F+$/],
  ['new requests fail beside open connections', times(6, { bad: 5, openClients: ['10.1.0.0'] }), /^\.\.F+$/],
  [
    'a busy site behind one proxy begins to fail',
    [...times(9, { good: 99, bad: 1, clients: 1 }), ...times(9, ONE_CLIENT)],
    /^\.{14}F+$/,
  ],
  ['a fifth of a busy site fails', times(6, { good: 40_000, bad: 10_000 }), /^\.\.F+$/],
  ['a busy site begins to fail', [{ good: 500, bad: 1 }, ...times(6, { bad: 500 })], /^\.{3}F+$/],
  ['the one request of each minute fails', times(6, ...minute({ bad: 1, clients: 1 })), /^\.{24}F+$/],
  ['half of a quiet site fails', times(30, { good: 1, bad: 1 }), /^\.{10,12}F+$/],
  ['a small part has no backend', times(20, { good: 1_000, bad: 2, reason: 'no-backend' }), /^\.\.F+$/],
  ['clients give up on a site that hangs', times(6, { bad: 20, reason: 'client-gave-up' }), /^\.\.F+$/],
  ['a flood elsewhere takes all samples', times(9, { bad: 20, sampled: 0 }), /^\.{5}F+$/],
  ['all clients reject a new certificate', times(6, { handshakes: 10, more: NEW_TLS }), /^\.\.F+$/],
  ['only a kept connection is still served', times(6, { good: 1, handshakes: 10, more: NEW_TLS }), /^\.\.F+$/],
  ['a few clients reject it', times(9, { handshakes: 2, more: NEW_TLS }), /^\.{4}F+$/],
  ['a CDN with one address rejects it', times(9, { handshakes: 10, clients: 1, more: NEW_TLS }), /^\.{5}F+$/],
  [
    'a page that has worked fails for one client, beside a monitor and 404s',
    times(12, { bad: 5, clients: 1, good: 1, notFound: 1, more: { ...PAGE_FAILS, servedTargets: [ROBOTS] } }),
    /^\.{5}F+$/,
  ],
  ['many clients fail on new targets', times(6, { bad: 10, more: ODD_FAILS }), /^\.\.F+$/],
  [
    'one client cannot connect to the backends',
    times(9, { ...ONE_CLIENT, reason: 'no-backend', more: ODD_FAILS }),
    /^\.{5}F+$/,
  ],
])('reports a failing site without interruption if %s', (_, slices, expected) => {
  expect(play(slices)).toMatch(expected);
});

it.each<[string, Traffic[]]>([
  ['one client provokes errors on a busy site', times(20, { good: 100, bad: 5_000, clients: 1 })],
  ['one client provokes errors beside a few others', times(20, { good: 4, bad: 4, clients: 1 })],
  ['one client provokes many errors beside a single visitor', times(20, { ...ONE_CLIENT, good: 1 })],
  ['visitors are rarer than the errors of one client', times(9, { ...ONE_CLIENT, good: 1 }, ...times(4, ONE_CLIENT))],
  ['one client fails while another has a working connection', times(20, { ...ONE_CLIENT, openClients: ['10.1.0.0'] })],
  ['one client finds no backend in a pool', times(20, { good: 5, ...ONE_CLIENT, reason: 'no-backend' })],
  ['two percent fail', times(20, { good: 980, bad: 20 })],
  ['most requests get 404, and a few fail', times(20, { good: 30, notFound: 950, bad: 20 })],
  ['a burst falls into two slices', [...times(2, { good: 50, bad: 400 }), ...times(6, { good: 500 })]],
  ['a quiet site has rare errors', times(20, { bad: 1 }, ...times(9, { good: 1 }))],
  ['clients leave long polls', times(20, { good: 80, bad: 20, reason: 'client-gave-up' })],
  ['a maintenance page gets no samples', times(20, { bad: 100, sampled: 0, doubtful: 100 })],
  ['a bot is alone with odd requests', times(20, { ...ONE_CLIENT, more: ODD_FAILS })],
  ['two bots make half of the requests', times(20, { good: 20, bad: 20, clients: 2, more: ODD_FAILS })],
  [
    'one client fails on a page that others get',
    times(20, { ...ONE_CLIENT, good: 1, more: { ...PAGE_FAILS, servedTargets: [PAGE] } }),
  ],
  ['two scanners come to a service that was scaled to zero', times(2, { bad: 1, reason: 'no-backend' }, {}, {})],
  [
    'old clients reject a certificate that has worked',
    times(20, { handshakes: 100, more: { ...NEW_TLS, acceptedOffers: [1, 2] } }),
  ],
  ['two monitors check the new certificate of an idle site', times(20, { handshakes: 2, more: NEW_TLS }, {}, {})],
])('reports nothing if %s', (_, slices) => {
  expect(play(slices)).toMatch(/^\.+$/);
});

const OUTAGE = times(4, { bad: 50 });

it.each<[string, Traffic[], RegExp]>([
  ['ten seconds after a recovery', times(8, { good: 50 }), /^F\.+$/],
  ['although the usual errors remain', times(8, { good: 95, bad: 5 }), /^F{1,2}\.+$/],
  ['although one client still provokes errors', times(8, { good: 50, bad: 50, clients: 1 }), /^F{1,3}\.+$/],
  ['not in an hour of silence, but with the first success', [...times(720, {}), { good: 1 }], /^F{720}\.$/],
  ['not because scanners get 404', times(20, { notFound: 50 }), /^F+$/],
  ['only once the share of failures is well below the limit', times(20, { good: 89, bad: 11 }), /^F+$/],
])('ends the problem %s', (_, after, expected) => {
  expect(play([...OUTAGE, ...after]).slice(OUTAGE.length)).toMatch(expected);
});

it.each<[string, Traffic, RegExp]>([
  ['the page that failed', success(PAGE), /^F*\.+$/],
  ['many other pages', { ...success(11, 12, 13, 14, 15), good: 100 }, /^F*\.+$/],
  ['the assets that a crawler fetches', success(11, 12, 13, 14, 15), /^F+$/],
  ['a file that a monitor requests', success(ROBOTS), /^F+$/],
])('decides whether a success of %s shows a recovery', (_, after, expected) => {
  expect(play([...times(4, { bad: 50, more: PAGE_FAILS }), ...times(20, after)]).slice(4)).toMatch(expected);
});

it('takes no success for a recovery that also occurred during the outage', () => {
  const outage = times(4, { bad: 50, good: 1, more: { ...PAGE_FAILS, servedTargets: [11, 12, 13, 14, 15] } });
  expect(play([...outage, ...times(20, { ...success(11, 12, 13, 14, 15), good: 100 })])).toMatch(/^\.\.F+$/);
});

it('never ends a problem unless a request has succeeded since it began', () => {
  const count = fc.constantFrom(0, 0, 0, 1, 5, 60);
  const good = fc.constantFrom(0, 0, 0, 0, 1, 60);
  const traffic = fc.record({ good, bad: count, notFound: count, left: count, clients: fc.constantFrom(1, 8) });
  const phases = fc.array(fc.tuple(fc.integer({ min: 1, max: 12 }), traffic), { minLength: 3, maxLength: 8 });
  let endsCount = 0;
  const property = fc.property(phases, (list) => {
    const slices = list.flatMap(([length, item]) => times(length, item));
    for (const { index, 0: run } of play(slices).matchAll(/F+(?=[.L])/g)) {
      expect(slices.slice(index, index + run.length + 1).some((slice) => slice.good !== 0)).toBe(true);
      endsCount++;
    }
  });
  fc.assert(property, { numRuns: rounds(300, 5_000) });
  expect(endsCount).toBeGreaterThan(0);
});

it('keeps one problem while the share of failures moves around the limit', () => {
  const slices = times(10, ...times(4, { good: 82, bad: 18 }), ...times(4, { good: 94, bad: 6 }));
  expect(play(slices)).toMatch(/^\.\.F+$/);
});

it('keeps one problem while the share of clients that give up moves around its limit, and ends it later', () => {
  const leaving = (count: number, bad: number) => times(count, { good: 100 - bad, bad, reason: 'client-gave-up' });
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
