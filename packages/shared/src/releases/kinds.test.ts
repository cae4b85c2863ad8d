/** Tests the rule for kinds of requests with examples, and with generated sites whose release is sound or breaks one kind. */
import { describe, expect, it } from 'vitest';
import { hash32 } from '../balancing/hash.ts';
import { TEST_SEED } from '../testing/index.ts';
import { type Counts, type Load, SampledPool, TICK_MS } from '../testing/sampled-pool.ts';
import { describeKinds } from './traffic-verdict.ts';

const HOME = { 'GET / served': 10 };
const LAST = { lastOld: 'in-service', watchMs: 15_000 } as const;
type Extra = (tick: number) => Counts;
const every =
  (ticks: number, counts: Counts): Extra =>
  (tick) =>
    tick % ticks === 1 % ticks ? counts : {};
const always = (counts: Counts): Extra => every(1, counts);
const once = (counts: Counts): Extra => every(1e6, counts);
const slugs =
  (result: string, prefix: string): Extra =>
  (tick) => ({ [`GET /blog/${prefix}${'a'.repeat(tick)} ${result}`]: 1 });

/** Both servers serve the home page, and the old one has been alone for 15 s. */
function deploy(own: Extra, old: Extra, accepted: string[] = []) {
  const pool = new SampledPool(accepted);
  for (let tick = 1; tick <= 30; tick++) pool.tick({ z: { ...HOME, ...old(tick) } });
  const result = pool.deploy(
    'a',
    (tick) => ({ a: { ...HOME, ...own(tick) }, z: { ...HOME, ...old(tick + 30) } }),
    LAST,
  );
  return { pool, result, ...describeKinds(pool.traffic, pool.nowMs) };
}

const CART = every(10, { 'GET /cart served': 1 });
const PROMO = always({ 'GET /promo served': 3 });
const IMAGES = always({ 'GET /uploads/*.png served': 4 });

it.each<[string, Extra, Extra, RegExp]>([
  ['refuses every upgrade', always({ 'UPGRADE /ws refused': 1 }), always({ 'UPGRADE /ws served': 1 }), /^4xx .ws a/],
  ['fails a rare page', every(30, { 'GET /cart failed': 1 }), CART, /^errors .cart a/],
  ['hangs on a page', every(10, { 'GET /cart hung': 1, 'GET /cart slow': 1 }), CART, /^hanging .cart a/],
  ['is left by its clients', every(4, { 'GET /cart abandoned': 1 }), CART, /^abandoned .cart a/],
  ['refuses every form', every(4, { 'POST /pay refused': 1 }), every(4, { 'POST /pay redirected': 1 }), /^4xx .pay a/],
  ['refuses pages that are requested once each', slugs('refused', 'x'), slugs('served', 'y'), /^4xx a/],
  ['begins to hang later', (tick) => ({ [`GET /promo ${tick < 4 ? 'served' : 'hung'}`]: 1 }), PROMO, /^hanging/],
  ['never ends a slow form', every(4, { 'POST /pay hung': 1 }), every(4, { 'POST /pay slow': 1 }), /^hanging .pay a/],
  ['lacks all forms', every(2, { 'POST /pay missing': 1 }), every(4, { 'POST /pay served': 1 }), /^4xx a/],
  [
    'fails a few articles',
    (tick) => (tick % 12 === 1 ? slugs('failed', 'x')(tick) : {}),
    slugs('served', 'y'),
    /^errors a/,
  ],
  ['lacks a frequent page', always({ 'GET /promo missing': 3 }), PROMO, /^4xx .promo a after 20.5 s/],
  ['has lost its uploads', always({ 'GET /uploads/*.png lost': 4 }), IMAGES, /^4xx a/],
])('stops a release that %s', (_, own, old, expected) => {
  expect(deploy(own, old).result).toMatch(expected);
});

const POLLS = every(4, { 'GET /poll hung': 1, 'GET /poll slow': 1 });
const RENAMED = always({ 'GET /a/*.png lost': 4, 'GET /b/*.png served': 1 });
const BOT = always({ 'GET /cgi-bin/x failed': 4 });

it.each<[string, Extra, Extra]>([
  ['has long polls', POLLS, POLLS],
  ['has moved a page', always({ 'GET /promo redirected': 3 }), PROMO],
  ['has removed a rare page', every(2, { 'GET /promo missing': 1 }), PROMO],
  ['has renamed its images', RENAMED, always({ 'GET /b/*.png lost': 1, 'GET /a/*.png served': 4 })],
  ['refuses a scanner', always({ 'POST /xmlrpc.php refused': 5 }), () => ({})],
  ['gets all the errors of a bot', BOT, once({ 'GET /cgi-bin/x failed': 1 })],
  ['refuses one odd request', once({ 'GET /cart refused': 1 }), CART],
  ['is slow at first', (tick) => ({ [`GET /promo ${tick < 10 ? 'hung' : 'served'}`]: 1 }), PROMO],
])('does not delay a release that %s', (_, own, old) => {
  expect(deploy(own, old).result).toBe('continue after 15 s');
});

it('watches longer after a single error, and then names it', () => {
  expect(deploy(once({ 'GET /cart failed': 1 }), CART)).toMatchObject({
    result: 'continue after 60 s',
    unproven: [expect.stringContaining('GET /cart: the only request to the new release failed')],
  });
});

it('continues if both releases begin to refuse a kind', () => {
  const old: Extra = (tick) => ({ [`GET /api ${tick <= 30 ? 'served' : 'refused'}`]: 2 });
  expect(deploy(always({ 'GET /api refused': 2 }), old).result).toBe('continue after 15 s');
});

describe('in a pool with affinity', () => {
  const anonymous = (ticks: number): Extra => every(ticks, { 'GET /account denied': 1 });
  const withMembers =
    (others: Extra): Extra =>
    (tick) => ({ 'GET /account served': 2, ...others(tick) });

  it.each<[string, Extra, Extra]>([
    ['a few anonymous visitors', anonymous(10), anonymous(10)],
    ['many anonymous visitors', always({ 'GET /account denied': 5 }), always({ 'GET /account denied': 5 })],
    ['all anonymous visitors', anonymous(10), () => ({})],
  ])('continues if the members stay on the old server and the new one denies %s', (_, own, old) => {
    expect(deploy(own, withMembers(old))).toMatchObject({
      result: expect.stringMatching(/^continue/),
      unproven: [expect.stringMatching(/^GET .account: \d+ requests to the new release got a 401 or 403/)],
    });
  });

  it('stops a release that denies its new members too', () => {
    const { result } = deploy(always({ 'GET /account denied': 2 }), withMembers(anonymous(10)));
    expect(result).toMatch(/^4xx .account a/);
  });

  it.each([
    ['served', /^continue after 10.5 s/],
    ['denied', /^4xx .account a after 60 s/],
  ])('waits for a member of a quiet site once the last old server is out, who is %s', (result, expected) => {
    const { pool } = deploy(anonymous(4), withMembers(anonymous(10)));
    const load: Load = (tick) => ({ a: { ...HOME, [`GET /account ${result}`]: Number(tick % 30 === 21) } });
    expect(pool.watch('a', load, { lastOld: 'out' })).toMatch(expected);
  });

  it('expects more anonymous visitors at a pool that has most of a shift', () => {
    const load: Load = () => ({
      a: { ...HOME, 'GET /account denied': 9 },
      z: { ...HOME, 'GET /account served': 20, 'GET /account denied': 1 },
    });
    const resultOf = (newShare: number): string => new SampledPool().deploy('a', load, { ...LAST, newShare });
    expect([resultOf(0.9), resultOf(0.5)]).toEqual([expect.stringMatching(/^continue/), expect.stringMatching(/^4xx/)]);
  });

  it('does not excuse denials with those that the nodes had counted long before', () => {
    const pool = new SampledPool([], { z: { 'GET /account served': 100_000, 'GET /account denied': 5_000 } });
    const load: Load = () => ({ a: { ...HOME, 'GET /account denied': 2 }, z: { ...HOME, 'GET /account served': 2 } });
    expect(pool.deploy('a', load, LAST)).toMatch(/^4xx .account a/);
  });
});

it.each([
  [0, /^errors .cart a/],
  [100, /^continue/],
])('judges a failing kind that the samples before a switch lack, after %i earlier errors', (errorsCount, expected) => {
  const pool = new SampledPool([], { z: { 'GET / served': 100, success: 10_000, 'server-error': errorsCount } });
  const load: Load = (tick) => ({ a: { 'GET / served': 60, ...every(10, { 'GET /cart failed': 1 })(tick) } });
  expect(pool.deploy('a', load, LAST)).toMatch(expected);
  expect(describeKinds(pool.traffic, pool.nowMs).unproven).toEqual([expect.stringContaining('GET /cart')]);
});

it('excuses an accepted page, and nothing else', () => {
  const old = always({ 'GET /promo served': 3, 'GET /cart served': 3 });
  const gone = { 'GET /promo failed': 3, 'GET /promo? missing': 3 };
  expect(deploy(always(gone), old, ['https://shop.test/promo']).result).toMatch(/^continue/);
  expect(deploy(always({ ...gone, 'GET /cart missing': 3 }), old, ['/promo']).result).toMatch(/^4xx .cart/);
});

it('takes an accepted page with an ID for one that is removed, and not for all of its kind', () => {
  const resultOf = (result: string): string =>
    deploy(always({ [`GET /items/* ${result}`]: 3 }), always({ 'GET /items/* served': 3 }), ['/items/47']).result;
  expect([resultOf('missing'), resultOf('failed')]).toEqual([
    expect.stringMatching(/^continue/),
    expect.stringMatching(/^errors/),
  ]);
});

it('names what was compared, what is gone, and what nobody has requested', () => {
  const old = every(10, { 'GET /promo served': 2, 'GET /cart served': 1, 'GET /app-*.js served': 1 });
  expect(deploy(every(10, { 'GET /promo missing': 1 }), old)).toMatchObject({
    compared: 'GET /',
    unproven: [
      expect.stringMatching(/^GET .promo: 3 requests to the new release got a 404/),
      'nobody has requested GET /cart from the new release',
    ],
  });
});

describe(`with generated sites (seed ${TEST_SEED})`, () => {
  let drawnCount = 0;
  const random = (): number => (hash32(String(drawnCount++), TEST_SEED) >>> 0) / 2 ** 32;
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;

  /** Kinds have Zipf shares and usual bad results of their own. Some clients repeat a refused request. */
  function generateSite() {
    const perTick = (pick([0.2, 0.5, 1, 3, 20, 100]) * TICK_MS) / 1_000;
    const errorRatio = pick([0, 0, 0, 0.001, 0.01, 0.05]);
    const kinds = Array.from({ length: pick([3, 10, 60]) }, (_, at) => ({
      name: `${pick(['GET', 'GET', 'POST'])} /${pick(['', 'shop/', 'api/'])}${'p'.repeat(at + 1)}`,
      weight: 1 / (at + 1),
      odd: pick(['refused', 'refused', 'missing', 'abandoned', 'redirected', 'hung']),
      oddRatio: at === 0 ? 0.01 : pick([0, 0, 0.01, 0.05, 0.3, 1]),
    }));
    const weights = kinds.reduce((total, { weight }) => total + weight, 0);
    const loadOf =
      (servers: readonly string[], broken?: string): Load =>
      () => {
        const load: Record<string, Counts> = Object.fromEntries(servers.map((id) => [id, {}]));
        for (const [at, { name, weight, odd, oddRatio }] of kinds.entries())
          for (let left = (perTick * weight) / weights; random() < left; left--) {
            const usual = random() < errorRatio ? 'failed' : random() < oddRatio ? odd : 'served';
            for (let count = usual === 'refused' && random() < 0.2 ? 3 : 1; count > 0; count--) {
              const server = pick(servers);
              const key = `${name} ${server === 'a' && at === 0 ? (broken ?? usual) : usual}`;
              (load[server] as Counts)[key] = (load[server]?.[key] ?? 0) + 1;
            }
          }
        return load;
      };
    return { isBusy: perTick >= 10, isClean: errorRatio === 0, loadOf };
  }

  function rollOut({ loadOf }: ReturnType<typeof generateSite>, broken?: string): string[] {
    const pool = new SampledPool();
    for (let tick = 0; tick < 60; tick++) pool.tick(loadOf(['z'])(tick));
    const first = pool.deploy('a', loadOf(['a', 'z'], broken), LAST);
    return first.startsWith('continue') ? [first, pool.watch('a', loadOf(['a'], broken), { lastOld: 'out' })] : [first];
  }

  it('stops at most one in a hundred sound releases, and seldom delays that of a busy site', () => {
    const runs = Array.from({ length: 600 }, generateSite).map((site) => ({ ...site, results: rollOut(site) }));
    const stopped = runs.filter(({ results }) => !results.at(-1)?.startsWith('continue'));
    const busy = runs.filter(({ isBusy, isClean }) => isBusy && isClean);
    const delayed = busy.filter(({ results }) => results[0] !== 'continue after 15 s');
    expect(stopped.length).toBeLessThanOrEqual(runs.length / 100);
    expect(busy.length).toBeGreaterThan(50);
    expect(delayed.length).toBeLessThanOrEqual(busy.length / 10);
  }, 120_000);

  it.each(['failed', 'refused', 'hung'])('stops a busy site whose main kind has only %s', (result) => {
    const sites = Array.from({ length: 60 }, generateSite).filter(({ isBusy }) => isBusy);
    expect(sites.length).toBeGreaterThan(3);
    expect(sites.map((site) => rollOut(site, result).at(-1))).not.toContainEqual(expect.stringMatching(/^continue/));
  });
});
