/** Tests the rule for releases with examples of HTTP traffic. The server `a` gets the new release, and `z` keeps the old one. */
import { describe, expect, it } from 'vitest';
import type { ResponseRow } from '../responses/index.ts';
import { SampledPool, type WatchOptions } from '../testing/sampled-pool.ts';
import { encodeServedPaths } from './added-paths.ts';
import { describeCoverage } from './coverage.ts';

/** By group and result, as in `GET /cart success`, and optionally the client, as in `GET / missing@bot`. */
type Counts = Record<string, number>;
type Extra = (tick: number) => Counts;

function rowsOf(counts: Counts): ResponseRow[] {
  return Object.entries(counts).flatMap(([name, total]): ResponseRow[] => {
    const [, group = '', results = '', client = ''] = /^(.+) ([\w+]+)(?:@(\w+))?$/.exec(name) ?? [];
    const byResult = Object.fromEntries(results.split('+').map((result) => [result, total]));
    return total === 0 ? [] : [[client, group, { total, squares: total, ...byResult }]];
  });
}

const every =
  (ticks: number, counts: Counts): Extra =>
  (tick) =>
    tick % ticks === 1 % ticks ? counts : {};
const always = (counts: Counts): Extra => every(1, counts);
const once = (counts: Counts): Extra => every(1e6, counts);
const slugs =
  (result: string, prefix: string, count = 1): Extra =>
  (tick) => ({ [`GET ${prefix}${'a'.repeat(tick)} ${result}`]: count });
const withHome = (counts: Counts) => ({ rows: rowsOf({ 'GET / success': 10, ...counts }) });

interface Options extends WatchOptions {
  readonly accepted?: string[];
  readonly servedPaths?: string;
  /** What the old server does once the new one is back. By default, the same as before. */
  readonly meanwhile?: Extra;
  readonly hasOldFiles?: boolean;
}

/** Both servers serve the home page, and the old one has been alone for 15 s. */
function deploy(own: Extra, old: Extra, { meanwhile, hasOldFiles = true, ...options }: Options = {}) {
  const pool = new SampledPool({ old: new Map([['z', Infinity]]), ...options });
  for (let tick = 1; tick <= 30; tick++) pool.tick({ z: withHome(old(tick)) });
  pool.traffic.renew('a', pool.nowMs);
  pool.traffic.hasOldFiles = hasOldFiles;
  const load = (tick: number) => ({ a: withHome(own(tick)), z: withHome(meanwhile?.(tick) ?? old(tick + 30)) });
  const watch = { lastOld: 'in-service', untilMs: pool.nowMs + 15_000, ...options } as const;
  return { pool, result: pool.describeWatch('a', load, watch) };
}

const CART = every(10, { 'GET /cart success': 1 });
const PROMO = always({ 'GET /promo success': 3 });
const ACCOUNT = always({ 'GET /account with login success': 2 });
const SCRIPTS = always({ 'GET /assets/*.js success': 4 });
const UPLOADS = always({ 'GET /uploads/* success': 4 });
const FORM = every(4, { 'POST /pay success': 1 });
const NOTHING: Extra = () => ({});

it.each<[string, Extra, Extra, RegExp]>([
  ['refuses every upgrade', always({ 'UPGRADE /ws refused': 1 }), always({ 'UPGRADE /ws success': 1 }), /^4xx .ws a/],
  ['fails a rare page twice', every(100, { 'GET /cart error': 1 }), CART, /^errors .cart a after 60.5 s/],
  ['hangs on a page', every(10, { 'GET /cart hang+success': 1 }), CART, /^hanging .cart a/],
  ['is left by its clients', every(4, { 'GET /cart hang+unanswered': 1 }), CART, /^hanging .cart a/],
  ['refuses every form', every(4, { 'POST /pay refused': 1 }), every(4, { 'POST /pay redirect': 1 }), /^4xx .pay a/],
  ['refuses pages that are requested once each', slugs('refused', '/blog/x'), slugs('success', '/blog/y'), /^4xx a/],
  ['has lost its articles', slugs('missing', '/x', 2), slugs('success', '/y', 2), /^4xx a/],
  ['begins to hang later', (tick) => ({ [`GET /promo ${tick < 20 ? 'success' : 'hang'}`]: 1 }), PROMO, /^hanging/],
  ['lacks all forms', every(2, { 'POST /pay missing': 1 }), FORM, /^4xx .pay a/],
  ['fails some forms', always({ 'POST /pay error': 1, 'POST /pay success': 3 }), FORM, /^errors .pay a/],
  [
    'fails a few articles',
    (tick) => (tick % 12 === 1 ? slugs('error', '/blog/x')(tick) : {}),
    slugs('success', '/blog/y'),
    /^errors/,
  ],
  ['lacks a frequent page', always({ 'GET /promo missing': 3 }), PROMO, /^4xx .promo a after 20.5 s/],
  ['has moved a fifth of its requests', always({ 'GET /promo moved': 3 }), PROMO, /^redirects .promo a/],
  ['has lost its uploads', always({ 'GET /uploads/* borrowed': 4 }), UPLOADS, /^4xx/],
  [
    'sends all members to the login',
    always({ 'GET /account with login redirect': 2 }),
    ACCOUNT,
    /^redirects .account a after 60.5 s/,
  ],
  [
    'keeps denying a third of the members',
    always({ 'GET /account with login denied': 1, 'GET /account with login success': 2 }),
    ACCOUNT,
    /^4xx .account a after 180 s/,
  ],
  [
    'fails for its only client',
    always({ 'GET / success': 0, 'GET / success@one': 9, 'POST /pay error@one': 1 }),
    FORM,
    /^errors .pay a/,
  ],
])('stops a release that %s', (_, own, old, expected) => {
  expect(deploy(own, old).result).toMatch(expected);
});

const POLLS = every(4, { 'GET /poll hang+success': 1 });
const RENAMED = always({ 'GET /a/* borrowed': 4, 'GET /b/* success': 1 });
const LOGINS = every(4, { 'POST /login redirect': 1, 'POST /cart success': 9 });

it.each<[string, Extra, Extra]>([
  ['has long polls', POLLS, POLLS],
  ['gets most of the long polls', always({ 'GET /poll hang+success': 9 }), POLLS],
  ['gets most of the logins', always({ 'POST /login redirect': 3, 'POST /cart success': 1 }), LOGINS],
  ['has renamed a page', always({ 'GET /promo moved': 1 }), PROMO],
  ['has removed a rare page', every(3, { 'GET /promo missing': 1 }), PROMO],
  ['has renamed its images', RENAMED, always({ 'GET /b/* borrowed': 1, 'GET /a/* success': 4 })],
  ['gets its scripts from the old server', always({ 'GET /assets/*.js borrowed': 4 }), SCRIPTS],
  ['sets a cookie, and has long polls', always({ 'GET /poll with login hang+success': 9 }), POLLS],
  ['refuses a scanner', always({ 'GET /xmlrpc.php refused@bot': 20 }), NOTHING],
  ['gets all the errors of a bot', always({ 'GET /cgi-bin/x error@bot': 4 }), NOTHING],
  ['is slow at first', (tick) => ({ [`GET /promo ${tick < 10 ? 'hang' : 'success'}`]: 1 }), PROMO],
  ['lacks all files of one page', once({ 'GET /uploads/* missing': 40 }), NOTHING],
])('does not delay a release that %s', (_, own, old) => {
  expect(deploy(own, old).result).toBe('continue after 15 s');
});

it('watches longer after a single error, and then names it, but not in the text for notifications', () => {
  const { result, pool } = deploy(once({ 'GET /cart error': 1 }), CART);
  expect(result).toBe('continue after 60.5 s');
  expect(pool.findings()).toMatchObject([
    { isDoubt: true, text: expect.stringContaining('GET /cart: 1 of 1'), reason: expect.not.stringContaining('/') },
  ]);
});

it.each<[string, string, RegExp]>([
  ['GET /v1/orders with login', 'denied', /^4xx .v1.orders a/],
  ['GET /v1/orders', 'missing', /^4xx .v1.orders a/],
  ['POST /webhooks/payment', 'hang+success', /^hanging .webhooks.payment a/],
  ['POST /webhooks/payment', 'error', /^errors .webhooks.payment a/],
])('stops a release that gives the only caller of %s a %s, although other pages are served', (group, bad, expected) => {
  const own: Extra = (tick) => ({ [`${group} ${tick < 4 ? 'success' : bad}@caller`]: 3 });
  expect(deploy(own, always({ [`${group} success`]: 3 })).result).toMatch(expected);
});

it.each<[string, Extra, Extra]>([
  ['a scanner before any form is sent', always({ 'POST /xmlrpc.php refused@bot': 5 }), FORM],
  ['a bot that guesses passwords', always({ 'POST /login denied@bot': 9, 'POST /login redirect': 1 }), LOGINS],
])('continues with a release that refuses %s', (_, own, old) => {
  expect(deploy(own, old).result).toMatch(/^continue/);
});

it('does not compare the guests who are sent to the login with members', () => {
  const { pool } = deploy(always({ 'GET /account redirect': 2 }), ACCOUNT);
  expect(pool.findings().filter(({ text }) => text.startsWith('GET /account'))).toEqual([]);
});

it('reports the real numbers if a client counts only once', () => {
  const { pool } = deploy(
    every(2, { 'GET /promo error@bot': 4, 'GET /promo error': 2, 'GET /promo success': 1 }),
    PROMO,
  );
  const [, bad, total, own] = /(\d+) of (\d+) requests to a failed, (\d+) of them/.exec(pool.findings()[0]!.text)!;
  expect([Number(bad) / Number(total), Number(own) / Number(total)]).toEqual([6 / 7, 4 / 7]);
});

it.each<[string, Extra]>([
  ['no visitor', PROMO],
  ['one visitor', (tick) => ({ ...PROMO(tick), ...once({ 'GET /promo with login success': 1 })(tick) })],
])('stops a release that sets a cookie and has lost its pages, if %s had a login before', (_, old) => {
  const lost = always({ 'GET /promo with login missing': 7, 'GET / with login success': 3 });
  expect(deploy(lost, old).result).toMatch(/^4xx .promo a/);
});

it('continues with a stale tab among others, and with a scanner that hides nothing', () => {
  const tab = always({ 'GET /poll with login denied@tab': 1, 'GET /poll with login success': 1 });
  expect(deploy(tab, always({ 'GET /poll with login success': 1 })).result).toMatch(/^continue/);
  const scan = { 'GET /wp-admin missing@bot': 30 };
  const lost = always({ ...scan, 'GET /promo missing': 3 });
  expect(deploy(lost, always({ ...scan, 'GET /promo success': 3 })).result).toMatch(/^4xx/);
});

it.each(['refused', 'error'])('continues if both releases begin to respond with %s', (result) => {
  const meanwhile = always({ [`GET /promo ${result}`]: 3 });
  expect(deploy(meanwhile, PROMO, { meanwhile }).result).toBe('continue after 15 s');
});

it('stops for a script that both releases lack, but not once the old servers and their scripts are gone', () => {
  const lacking = always({ 'GET /assets/*.js success': 2, 'GET /assets/*.js missing': 1 });
  expect(deploy(lacking, SCRIPTS, { meanwhile: lacking }).result).toMatch(/^4xx/);
  expect(deploy(lacking, SCRIPTS, { hasOldFiles: false }).result).toMatch(/^continue/);
});

describe('with affinity', () => {
  const guests = (count: number): Extra => always({ 'GET /account with login denied': count });
  const withMembers = always({ 'GET /account with login success': 20, 'GET /account with login denied': 1 });

  it('continues if the members stay on the old server, unless the new one denies far more visitors', () => {
    const resultOf = (count: number, newShare: number): string =>
      deploy(guests(count), withMembers, { newShare }).result;
    expect([resultOf(1, 0.5), resultOf(9, 0.9), resultOf(9, 0.5)]).toEqual([
      'continue after 15 s',
      'continue after 15 s',
      expect.stringMatching(/^4xx .account/),
    ]);
  });

  it.each<[string, Extra, RegExp]>([
    ['are served', ACCOUNT, /^continue after \d(\.5)? s/],
    ['are denied', guests(2), /^4xx .account a after 60/],
    ['log in again', (tick) => ({ ...guests(Math.round(9 / tick))(tick), ...ACCOUNT(tick) }), /^continue after \d+/],
  ])('waits for the members once the last old server is out, who %s', (_, members, expected) => {
    const { pool } = deploy(guests(1), withMembers, { newShare: 0.5 });
    pool.traffic.movedMs = pool.nowMs;
    const load = (tick: number) => ({ a: withHome(tick < 8 ? {} : members(tick - 7)) });
    expect(pool.describeWatch('a', load, { lastOld: 'out', newShare: 1 })).toMatch(expected);
  });
});

describe('--accept and --max-4xx', () => {
  it('excuses an accepted page, and nothing else', () => {
    const old = always({ 'GET /promo success': 3, 'GET /cart success': 3 });
    const gone = { 'GET /promo error': 3, 'GET /promo with login missing': 3 };
    expect(deploy(always(gone), old, { accepted: ['https://shop.test/promo/'] }).result).toMatch(/^continue/);
    expect(deploy(always({ ...gone, 'GET /cart missing': 3 }), old, { accepted: ['/promo'] }).result).toMatch(
      /^4xx .cart/,
    );
  });

  it('takes an accepted page with an ID for one that is removed, and not for all of its group', () => {
    const resultOf = (result: string): string =>
      deploy(always({ [`GET /items/* ${result}`]: 3 }), always({ 'GET /items/* success': 3 }), {
        accepted: ['/items/47'],
      }).result;
    expect([resultOf('missing'), resultOf('error')]).toEqual([
      expect.stringMatching(/^continue/),
      expect.stringMatching(/^errors/),
    ]);
  });

  it.each([
    ['error', 'errors', '4xx'],
    ['denied', '4xx', 'errors'],
    ['redirect', 'redirects', '4xx'],
    ['hang', 'hanging', 'slow'],
    ['hang+unanswered', 'abandoned', 'slow'],
    ['hang+success', 'slow', 'abandoned'],
    ['error', 'all', 'hanging'],
  ])('excuses %s with --accept %s, but not with %s', (result, right, wrong) => {
    const continues = (accept: string): boolean =>
      deploy(always({ [`GET /promo ${result}`]: 3 }), PROMO, { accepted: [accept] }).result.startsWith('continue');
    expect([continues(right), continues(wrong)]).toEqual([true, false]);
  });

  it.each(['missing', 'refused'])('tolerates %s up to the share of --max-4xx', (result) => {
    const resultOf = (max4xxRatio: number): string =>
      deploy(always({ [`GET /promo ${result}`]: 3 }), PROMO, { max4xxRatio }).result;
    expect([resultOf(0.3), resultOf(0.1)]).toEqual([expect.stringMatching(/^continue/), expect.stringMatching(/^4xx/)]);
  });
});

it('lets a return to the release before the latest one lack the endpoint that the latest has added', () => {
  const servedPaths = encodeServedPaths(deploy(FORM, FORM).pool.traffic.comparison.before);
  const latest = always({ 'POST /pay success': 1, 'POST /wishes success': 2 });
  const lacksNew = always({ 'POST /pay success': 1, 'POST /wishes missing': 2 });
  const lacksOld = always({ 'POST /pay missing': 1, 'POST /wishes success': 2 });
  expect(servedPaths).toMatch(/^\d+:[\da-f]{8}$/);
  expect(deploy(lacksNew, latest).result).toMatch(/^4xx .wishes/);
  expect(deploy(lacksNew, latest, { servedPaths }).result).toMatch(/^continue/);
  expect(deploy(lacksOld, latest, { servedPaths }).result).toMatch(/^4xx .pay/);
});

it('names what was compared, what is gone, and what nobody has requested', () => {
  const old = every(10, { 'GET /promo success': 2, 'GET /cart success': 1, 'GET /*.js success': 1 });
  const { comparison } = deploy(every(10, { 'GET /promo missing': 1 }), old).pool.traffic;
  expect(describeCoverage(comparison)).toEqual({ compared: 'GET /', gone: 'GET /promo', untried: 'GET /cart' });
});

it('does not call a page untried if its guests have got a cookie', () => {
  const old = always({ 'GET /about success': 1, 'GET /account with login success': 1 });
  const own = always({ 'GET /about with login success': 1, 'GET /account redirect': 1 });
  expect(describeCoverage(deploy(own, old).pool.traffic.comparison).untried).toBe('GET /account with login');
});
