/** Tests when a change that stays is called healthy, and what a second attempt is compared with. */
import { describe, expect, it } from 'vitest';
import { counts } from '../testing/counts.ts';
import { GuardedCluster, type Load, pool, sites } from '../testing/guarded-cluster.ts';

const GUARD = { watchMs: 4_000 };
const [GOOD, BAD] = [counts(), counts({ errors: 10 })];
const [BEFORE, AFTER] = [sites(['x=a', 'y=b']), sites(['x=c', 'y=c'])];
const withX = (x: number[]): Load => ({ routes: { x, y: GOOD } });
const [HEALTHY, IDLE] = [withX(GOOD), { routes: { y: GOOD } }];
const [REFUSED, REDIRECTED] = [withX(counts({ clientErrors: 10 })), withX(counts({ redirects: 10 }))];

interface ShiftOptions {
  readonly level?: number;
  readonly accept?: string[];
  readonly before?: Load;
  readonly down?: string[];
}

function serving(load = HEALTHY, level?: number): GuardedCluster {
  const cluster = new GuardedCluster(BEFORE, level);
  cluster.run(4_000, load);
  return cluster;
}

function nextVerdict(cluster: GuardedCluster, load: Load): string {
  const { length } = cluster.verdicts;
  for (let round = 0; round < 300 && cluster.verdicts.length === length; round++) cluster.run(200, load);
  const { result, doubt, evidence } = cluster.verdicts[length]!;
  return `${doubt ?? result}: ${evidence.join('; ')}`;
}

describe('a change', () => {
  it.each<[string, Load, Load, RegExp]>([
    ['working routes', HEALTHY, HEALTHY, /^healthy/],
    ['an idle route', HEALTHY, IDLE, /^unseen: route x .* had no requests; in total, 0 of \d+ requests failed$/],
    [
      'only cache hits',
      HEALTHY,
      withX(counts({ untested: 10 })),
      /^unseen: route x .*no requests that reached a backend/,
    ],
    ['a silent node', HEALTHY, { ...HEALTHY, bindErrors: null }, /^unseen: node n1 did not report/],
    ['a route that still fails', withX(BAD), withX(counts({ errors: 3 })), /^failing: route x .*already failing/],
    ['a repaired route', withX(BAD), HEALTHY, /^healthy/],
    ['only 4xx', HEALTHY, REFUSED, /^failing: route x .*got a 4xx or a redirect/],
    ['only redirects', HEALTHY, REDIRECTED, /^failing: route x .*got a 4xx or a redirect/],
    ['a route that always redirected', REDIRECTED, REDIRECTED, /^healthy/],
  ])('is judged with %s', (_, before, after, expected) => {
    const cluster = serving(before);
    cluster.apply(AFTER, GUARD);
    expect(nextVerdict(cluster, after)).toMatch(expected);
  });

  it.each([
    [7, 'failing'],
    [6, 'inconclusive'],
  ])('is not healthy at level %i if the only request of a route fails', (level, outcome) => {
    const cluster = serving(HEALTHY, level);
    cluster.apply(AFTER, GUARD);
    cluster.run(200, withX(counts({ requests: 1, errors: 1 })));
    expect(nextVerdict(cluster, IDLE)).toMatch(`${outcome}: route x of listener web: 1 of 1 requests failed`);
  });

  it.each([
    [AFTER, HEALTHY, /^healthy/],
    [AFTER, IDLE, /^unseen: route x/],
    [AFTER, withX(BAD), /^failing: route x/],
    [sites([{ name: 'new', match: { host: 'x' }, pool: 'a' }, 'y=c']), HEALTHY, /^failing: pool a has no healthy/],
  ])('covers a route whose pool was down (%#)', (document, load, expected) => {
    const cluster = serving();
    cluster.log.observe('n1', false, 'a/b1', 'a/b2');
    cluster.apply(document, GUARD);
    expect(nextVerdict(cluster, load)).toMatch(expected);
  });

  it('is neither healthy nor undone if its route fails after a later change', () => {
    const cluster = serving();
    cluster.apply(AFTER, { watchMs: 30_000 });
    cluster.run(1_000, HEALTHY);
    cluster.apply({ ...AFTER, pools: [pool('a'), pool('b'), pool('c', { algorithm: 'random' })] });
    expect(nextVerdict(cluster, withX(BAD))).toMatch(/^failing: route x .*failed after a later change/);
  });

  it.each([
    ['busy', HEALTHY],
    ['idle', IDLE],
  ])('is undone again each time it is repeated on a route that was %s', (_, before) => {
    const cluster = serving(before);
    for (let attempt = 0; attempt < 4; attempt++) {
      cluster.apply(AFTER, { watchMs: 30_000 });
      const earlier = before === IDLE ? /^errors: .*none before/ : /^errors: route x[^;]*; 0 % of \d+ before/;
      expect(nextVerdict(cluster, withX(counts({ errors: 3 })))).toMatch(earlier);
    }
  });
});

it.each(['taken over', 'aborted'])('ignores the errors of a change that was %s without a baseline', (ending) => {
  const cluster = serving();
  const revision = cluster.apply(AFTER, { confirmWithinMs: 100_000 });
  cluster.run(5_000, withX(counts({ errors: 4 })));
  if (ending === 'aborted') cluster.log.run({ type: 'guard.abort', revision });
  cluster.apply(sites(['x=b', 'y=c']), { watchMs: 30_000 });
  expect(nextVerdict(cluster, withX(counts({ errors: 3 })))).toMatch(/^errors: route x[^;]*; 0 % of 200 before/);
});

describe('a guard that takes over', () => {
  it.each([
    [15_000, 3],
    [80_000, 0],
  ])('compares with the time before the first change, %i ms earlier', (forMs, errors) => {
    const cluster = serving();
    cluster.apply(AFTER, { watchMs: 100_000 });
    cluster.run(forMs, withX(counts({ errors })));
    cluster.apply(sites(['x=b', 'y=c']), { watchMs: 30_000 });
    expect(nextVerdict(cluster, withX(counts({ errors: 3 })))).toMatch(/^errors: route x[^;]*; 0 % of 200 before/);
  });
});

describe('long waits on a new route', () => {
  const answered = counts({ stalled: 10, late: 10 });
  const ended = counts({ stalled: 10, late: 10, incomplete: 10 });
  const mixed = counts({ requests: 100, late: 10, incomplete: 10 });

  it.each([
    ['the backend answers them', [], answered, /^healthy/],
    ['some never end', [], counts({ stalled: 1 }), /^unseen: route x .*still have no response/],
    ['clients end them', [], ended, /^failing/],
    ['its previous route had them too', mixed, ended, /^failing/],
    ['its previous route had fewer', mixed, answered, /^failing/],
    ['its previous route had none', GOOD, ended, /^errors/],
    ['they end with 504', [], counts({ late: 10, errors: 10 }), /^errors/],
  ])('are judged if %s', (_, before, x, expected) => {
    const cluster = new GuardedCluster(sites(['y=b', { pool: 'a' }]));
    cluster.run(4_000, { routes: { y: GOOD, '*': before } });
    cluster.apply(sites(['x=a', 'y=c', { pool: 'a' }]), { watchMs: 30_000 });
    expect(nextVerdict(cluster, withX(x))).toMatch(expected);
  });
});

describe('a step of a shift', () => {
  it.each([
    ['both pools work', { shifted: 2 }, /^healthy/],
    ['the old pool fails', { shifted: 2, errors: 8 }, /^failing: route x/],
    ['the new pool fails', { shifted: 2, errors: 2, shiftedErrors: 2 }, /^errors: .* in 2 s/],
    ['the old pool hangs', { requests: 2, shifted: 2, stalled: 8 }, /^failing: route x/],
    ['the new pool hangs', { requests: 8, stalled: 2 }, /^stalled: route x/],
    ['the new pool gets nothing', {}, /^unseen: 0 requests on pool c/],
  ])('is judged if %s', (_, x, expected) => {
    const cluster = serving();
    cluster.log.run({ type: 'guard.shift', route: 'x', to: 'c', steps: [20, 100], guard: GUARD });
    expect(nextVerdict(cluster, withX(counts(x)))).toMatch(expected);
  });

  it.each([
    ['gets only 4xx', REFUSED, {}, '4xx'],
    ['fails its only request', withX(counts({ requests: 1, errors: 1 })), {}, 'errors'],
    ['gets only 4xx at level 9', REFUSED, { level: 9 }, 'failing'],
    ['gets only 4xx, which the user has accepted', REFUSED, { accept: ['4xx'] }, 'failing'],
    ['fails, and only 4xx are accepted', withX(counts({ requests: 1, errors: 1 })), { accept: ['4xx'] }, 'errors'],
    ['fails, as the old pool did', withX(BAD), { before: withX(BAD) }, 'failing'],
    ['gets only 4xx while the old pool is down', REFUSED, { down: ['a/b1', 'a/b2'] }, 'failing'],
  ])('is undone or stays if the new pool %s', (_, load, options, outcome) => {
    const { level, accept, before, down = [] }: ShiftOptions = options;
    const cluster = serving(before, level);
    cluster.log.run({
      type: 'guard.shift',
      route: 'x',
      to: 'c',
      steps: [100],
      guard: GUARD,
      ...(accept && { accept }),
    });
    cluster.log.observe('n1', false, ...down);
    cluster.run(200, load);
    expect(nextVerdict(cluster, IDLE)).toMatch(new RegExp(`^${outcome}: route x`));
    expect(cluster.routes).toEqual([outcome === 'failing' ? 'x=c' : 'x=a', 'y=b']);
  });

  it.each([
    [true, false],
    [false, true],
  ])('is undone for refusals of the new pool (certain: %s, after its time: %s)', (isCertain, isLate) => {
    const cluster = serving();
    const { revision } = cluster.log.run({ type: 'guard.shift', route: 'x', to: 'c', steps: [20, 100], guard: GUARD });
    const objections = [{ kind: '4xx', strength: isCertain ? 'certain' : 'likely', text: 'lost pages' }] as const;
    const load = { ...withX(counts({ shifted: 2 })), comparisons: { [revision]: { objections, notes: [] } } };
    cluster.run(GUARD.watchMs / 2, load);
    expect(cluster.guard(revision).status === 'watching').toBe(isLate);
    cluster.run(30_000, load);
    expect(cluster.guard(revision)).toMatchObject({ status: 'undone', cause: '4xx', evidence: ['lost pages'] });
  });
});
