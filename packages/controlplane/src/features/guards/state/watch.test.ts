/** Tests what a guard counts as harm, and what it does not. Each interval of 200 ms has ten requests per route. */
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { counts } from '../testing/counts.ts';
import { GuardedCluster, type Load, pool, sites } from '../testing/guarded-cluster.ts';

const GUARD = { watchMs: 30_000 };
const [GOOD, BAD] = [counts(), counts({ errors: 10 })];
const BEFORE = sites(['x=a', 'y=b']);
const AFTER = sites(['x=c', 'y=b']);
const HEALTHY = { routes: { x: GOOD, y: GOOD } };

function changed(after: object, { before = BEFORE as object, load = HEALTHY as Load, guard = {} } = {}) {
  const cluster = new GuardedCluster(before);
  cluster.run(10_000, load);
  const revision = cluster.apply(after, { ...GUARD, ...guard });
  const outcome = (): string => `${cluster.guard(revision).status} ${cluster.guard(revision).cause ?? ''}`.trim();
  return { cluster, revision, outcome };
}

/** One request in `count` fails. */
function failingOneIn(count: number): () => Load {
  let requests = 0;
  return () => ({ routes: { x: counts({ errors: (requests += 10) % count === 0 ? 1 : 0 }), y: GOOD } });
}

describe('errors', () => {
  it('undoes a change that fails all requests within three seconds, and gives the figures', () => {
    const { cluster, revision } = changed(AFTER);
    cluster.run(2_800, { routes: { x: BAD, y: GOOD } });
    expect(cluster.routes).toEqual(['x=a', 'y=b']);
    expect(cluster.guard(revision).evidence).toEqual([
      'route x of listener web: 120 of 120 requests failed in 2 s (100 %; 0 % of 500 before; limit 2 %)',
    ]);
  });

  it.each([0, 15_000, 27_000])('undoes a rise to 5 % that begins after %i ms', (delayMs) => {
    const { cluster, outcome } = changed(AFTER);
    cluster.run(delayMs, HEALTHY);
    cluster.run(21_000, failingOneIn(20));
    expect(outcome()).toBe('undone errors');
  });

  it('counts requests that clients give up as errors', () => {
    const { cluster, outcome } = changed(AFTER);
    cluster.run(3_000, { routes: { x: counts({ incomplete: 10 }) } });
    expect(outcome()).toBe('undone errors');
  });

  it.each([
    ['reach no backend', counts({ requests: 0, errors: 10, incomplete: 10 }), 'undone errors'],
    ['end by an idle timeout', counts({ errors: 10, clientErrors: 10 }), 'healthy'],
  ])('judges TCP connections that %s', (_, row, expected) => {
    const tcp = (name: string) => ({
      ...BEFORE,
      listeners: [{ name: 'db', port: 5432, protocol: 'tcp', routes: [{ pool: name }] }],
    });
    const { cluster, outcome } = changed(tcp('b'), { before: tcp('a'), load: { routes: { '*': GOOD } } });
    cluster.run(32_000, { routes: { '*': row } });
    expect(outcome()).toBe(expected);
  });

  it.each([
    ['quickly', GOOD, 'undone stalled'],
    ['after 30 s', counts({ durationMs: 30_000 }), 'inconclusive'],
  ])('judges requests that get no response on a route that responded %s before', (_, x, expected) => {
    const { cluster, outcome } = changed(AFTER, { load: { routes: { x } } });
    cluster.run(10_000, {});
    cluster.run(22_000, { routes: { x: counts({ requests: 0, stalled: 10 }) } });
    expect(outcome()).toBe(expected);
  });

  it('sums routes that are too quiet to be judged alone', () => {
    const hosts = Array.from({ length: 40 }, (_, at) => `h${at}`);
    const before = sites(hosts.map((host) => `${host}=a`));
    const { cluster, outcome } = changed({ ...before, pools: [pool('a', { algorithm: 'random' })] }, { before });
    let at = 0;
    cluster.run(3_000, () => ({ routes: { [hosts[at++]!]: counts({ requests: 1, errors: 1 }) } }));
    expect(outcome()).toBe('undone errors');
  });

  it.each<[string, Load, Load, string]>([
    ['on an unaffected route', HEALTHY, { routes: { x: GOOD, y: BAD } }, 'healthy'],
    [
      'that existed before',
      { routes: { x: counts({ errors: 3 }) } },
      { routes: { x: counts({ errors: 3 }) } },
      'healthy',
    ],
    ['of a route that always failed', { routes: { x: BAD } }, { routes: { x: BAD } }, 'inconclusive'],
    ['without any traffic', {}, {}, 'inconclusive'],
  ])('keeps a change despite errors %s', (_, before, after, expected) => {
    const { cluster, outcome } = changed(AFTER, { load: before });
    cluster.run(32_000, after);
    expect(outcome()).toBe(expected);
  });

  it.each([
    ['keeps a change that was made 2 s after an outage began', 2_000, 'x=c'],
    ['undoes a harmful change that was made right after a short burst', 600, 'x=a'],
  ])('%s', (_, failingMs, route) => {
    const cluster = new GuardedCluster(BEFORE);
    cluster.run(60_000, HEALTHY);
    cluster.run(failingMs, { routes: { x: BAD } });
    cluster.apply(AFTER, GUARD);
    cluster.run(60_000, { routes: { x: BAD } });
    expect(cluster.routes).toEqual([route, 'y=b']);
  });

  it('keeps a change after a burst of errors, but does not call it healthy', () => {
    const { cluster, outcome } = changed(AFTER);
    cluster.run(1_600, { routes: { x: BAD } });
    cluster.run(30_000, HEALTHY);
    expect(outcome()).toBe('inconclusive');
  });

  it.each([
    ['latency', { maxLatencyMs: 5 }, counts({ durationMs: 6 }), counts({ durationMs: 5 })],
    ['4xx', { max4xxPercent: 30 }, counts({ clientErrors: 8 }), counts({ clientErrors: 3 })],
  ])('applies a limit for %s only if it is set and exceeded', (cause, guard, above, within) => {
    const outcomeOf = (settings: object, x: number[]): string => {
      const { cluster, outcome } = changed(AFTER, { guard: settings });
      cluster.run(32_000, { routes: { x } });
      return outcome();
    };
    expect([outcomeOf(guard, above), outcomeOf(guard, within), outcomeOf({}, above)]).toEqual([
      `undone ${cause}`,
      'healthy',
      'healthy',
    ]);
  });
});

describe('routes and listeners', () => {
  it('undoes the removal of a route that still gets requests, but not of an idle one', () => {
    const outcomeOf = (load: Load): string => {
      const { cluster, outcome } = changed(sites(['y=b']), { load });
      cluster.run(32_000, { routes: { y: GOOD }, listener: [0, 0, 10] });
      return outcome();
    };
    expect([outcomeOf(HEALTHY), outcomeOf({ routes: { y: GOOD } })]).toEqual(['undone no-route', 'inconclusive']);
  });

  it('treats a final route that responds with 404 as no route', () => {
    const notFound = { respond: { status: 404 } };
    const { cluster, outcome } = changed(sites(['y=b', notFound]), { before: sites(['x=a', 'y=b', notFound]) });
    cluster.run(3_000, { routes: { y: GOOD, '*': counts({ clientErrors: 10 }) } });
    expect(outcome()).toBe('undone no-route');
  });

  it('undoes a new certificate if handshakes fail, although open connections still work', () => {
    const secure = (certificate: object) => ({
      ...BEFORE,
      listeners: [{ ...BEFORE.listeners[0], protocol: 'https', tls: { certificates: ['site'] } }],
      certificates: [{ name: 'site', ...certificate }],
    });
    const load = { ...HEALTHY, listener: [1] };
    const { cluster, outcome } = changed(secure(CERTIFICATE_TWO), { before: secure(CERTIFICATE_ONE), load });
    cluster.run(3_000, { ...HEALTHY, listener: [1, 1] });
    expect([outcome(), cluster.config.certificates[0]?.certPem]).toEqual([
      'undone connections',
      CERTIFICATE_ONE.certPem,
    ]);
  });

  it('undoes a change that closes a port with traffic, or has one that a node cannot open', () => {
    const moved = { ...BEFORE, listeners: [{ ...BEFORE.listeners[0], port: 81 }] };
    const closing = changed(moved);
    closing.cluster.run(1_400, {});
    const opening = changed(moved, { load: {} });
    opening.cluster.run(3_000, { bindErrors: { web: 'EADDRINUSE' } });
    expect([closing, opening].map(({ cluster, revision }) => cluster.guard(revision).evidence)).toEqual([
      ['port 80 is closed, but listener web had 1000 requests on it in the minute before'],
      ['n1 cannot open the port of listener web: EADDRINUSE'],
    ]);
  });
});

describe('pools and addresses', () => {
  it('undoes a change that sends a route to a pool without a healthy backend, even without traffic', () => {
    const { cluster, outcome } = changed(AFTER, { load: {} });
    cluster.log.observe('n1', false, 'c/b1', 'c/b2');
    cluster.run(1_400, {});
    expect(outcome()).toBe('undone pool');
  });

  it('keeps an attempt to repair a pool that was down before', () => {
    const cluster = new GuardedCluster(BEFORE);
    cluster.log.observe('n1', false, 'a/b1', 'a/b2');
    const revision = cluster.apply({ ...BEFORE, pools: [pool('a', { algorithm: 'random' }), pool('b')] }, GUARD);
    cluster.run(32_000, { routes: { x: BAD } });
    expect(cluster.guard(revision).status).toBe('inconclusive');
  });

  it('undoes an address that gets no holder, even if the guard is shorter than its grace period', () => {
    const steering = { addresses: [{ name: 'web', address: '10.0.0.100/24' }] };
    const { cluster, outcome } = changed({ ...BEFORE, steering }, { guard: { watchMs: 2_000 } });
    cluster.run(12_000, HEALTHY);
    expect([outcome(), cluster.config.steering.addresses]).toEqual(['undone address', []]);
  });
});

describe('overlapping changes', () => {
  it('undoes only a later guarded change of the pool if the errors begin with it', () => {
    const { cluster } = changed(AFTER);
    cluster.run(400, HEALTHY);
    const later = cluster.apply({ ...AFTER, pools: [pool('a'), pool('b'), pool('c', { algorithm: 'random' })] }, GUARD);
    cluster.run(50_000, () => ({ routes: { x: cluster.guard(later).status === 'watching' ? BAD : GOOD } }));
    expect([cluster.guard(later).status, cluster.routes]).toEqual(['undone', ['x=c', 'y=b']]);
  });

  it('still undoes a change whose errors began before a later change of the same route', () => {
    const { cluster, outcome } = changed(AFTER);
    cluster.run(400, { routes: { x: BAD } });
    cluster.apply(sites([{ match: { host: 'x' }, pool: 'c', name: 'later' }, 'y=b']));
    cluster.run(3_000, { routes: { x: BAD } });
    expect(outcome()).toBe('undone errors');
    expect(cluster.config.listeners[0]?.routes[0]).toMatchObject({ pool: 'a', name: 'later' });
  });

  it('undoes two guarded changes if the first was harmful and no request came between them', () => {
    const { cluster } = changed(AFTER);
    cluster.apply(sites([{ match: { host: 'x' }, pool: 'c', name: 'later' }, 'y=b']), GUARD);
    cluster.run(10_000, () => ({ routes: { x: cluster.routes[0] === 'x=c' ? BAD : GOOD } }));
    expect(cluster.routes).toEqual(['x=a', 'y=b']);
  });
});

describe('failures of the cluster', () => {
  it('decides under a new leader from the reports that the nodes have kept', () => {
    const { cluster, outcome } = changed(AFTER);
    cluster.run(400, { routes: { x: BAD } });
    cluster.changeLeader();
    cluster.run(2_600, { routes: { x: BAD } });
    expect(outcome()).toBe('undone errors');
  });

  it.each([
    [counts({ errors: 3 }), 'healthy'],
    [BAD, 'undone errors'],
  ])('watches again after an outage of all nodes, with the baseline from the log (%#)', (x, expected) => {
    const load = { routes: { x: counts({ errors: 3 }) } };
    const { cluster, outcome } = changed(AFTER, { load });
    cluster.run(1_000, load);
    cluster.changeLeader({ isRestart: true });
    cluster.log.leap(600_000);
    cluster.run(25_000, {});
    expect(outcome()).toBe('watching');
    cluster.run(25_000, { routes: { x } });
    expect(outcome()).toBe(expected);
  });
});
