/** Tests the verdicts of simulated sites under failures, cut links and drains. */
import { rounds, TEST_SEED } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { FAILBACK_MS, INTERVAL_MS, SiteWorld } from './testing/world.ts';

const THREE = { a: ['10.1.0.1'], b: ['10.2.0.1'], c: ['10.3.0.1'] };
const NAMES = ['a', 'b', 'c'] as const;
const SETTLE_MS = 8 * INTERVAL_MS;
const everywhere = (answer: string, sites: readonly string[] = NAMES) =>
  Object.fromEntries(sites.map((site) => [site, answer]));
const phases = fc.array(fc.nat(3), { minLength: 3, maxLength: 3 });
const options = { seed: TEST_SEED, numRuns: rounds(40, 1_000) };

function started(sites: Record<string, readonly string[]> = THREE, phaseList = [0, 1, 2, 3, 0]): SiteWorld {
  const world = new SiteWorld(sites, (at) => phaseList[at] ?? 0);
  world.run(SETTLE_MS);
  return world;
}

it('removes a dead site within 3.5 intervals, and fails back everywhere only after the delay', () => {
  const property = fc.property(phases, fc.nat(3), (phaseList, ticks) => {
    const world = started(THREE, phaseList);
    world.run(ticks * 250);
    world.dead.add('a');
    world.run(3.5 * INTERVAL_MS);
    expect(world.answers('weighted')).toEqual(everywhere('b c', ['b', 'c']));
    world.run(SETTLE_MS, () => expect(world.answers('failover')).toEqual(everywhere('b', ['b', 'c'])));
    world.restart('a');
    world.run(FAILBACK_MS - INTERVAL_MS, () => expect(world.answers('failover')).toEqual(everywhere('b')));
    expect(world.answers('weighted')).toEqual(everywhere('a b c'));
    world.run(SETTLE_MS);
    expect(world.answers('failover')).toEqual(everywhere('a'));
  });
  fc.assert(property, options);
});

it('changes no answer while one link of three is cut, in one direction or both', () => {
  const pair = fc.shuffledSubarray([...NAMES], { minLength: 2, maxLength: 2 });
  const property = fc.property(phases, pair, fc.boolean(), (phaseList, [from = '', to = ''], isBoth) => {
    const world = started(THREE, phaseList);
    const unchanged = (): void => {
      expect(world.answers('weighted')).toEqual(everywhere('a b c'));
      expect(world.answers('failover')).toEqual(everywhere('a'));
    };
    if (isBoth) world.cut(from, to);
    else world.cuts.add(`${from} ${to}`);
    world.run(SETTLE_MS, unchanged);
    world.cuts.clear();
    world.run(SETTLE_MS, unchanged);
  });
  fc.assert(property, options);
});

it('never moves the name because a standby site is cut off, not even in the answers of that site', () => {
  const property = fc.property(phases, fc.constantFrom('b', 'c'), fc.nat(12), (phaseList, lonely, ticks) => {
    const world = started(THREE, phaseList);
    const unchanged = (): void => expect(world.answers('failover')).toEqual(everywhere('a'));
    for (const other of NAMES) {
      world.cut(lonely, other);
      world.run(ticks * 250, unchanged);
    }
    world.run(SETTLE_MS, unchanged);
    expect(world.answers('weighted')[lonely]).toBe(lonely);
    world.cuts.clear();
    world.run(SETTLE_MS, unchanged);
  });
  fc.assert(property, options);
});

it('makes a primary that is cut off name its successor, and lets a survivor serve once the others are drained', () => {
  const world = started();
  world.cut('a', 'b');
  world.cut('a', 'c');
  world.run(SETTLE_MS);
  expect(world.answers('failover')).toEqual(everywhere('b'));
  world.drain('a', 'b');
  expect(world.answers('failover')['a']).toBe('c');
  world.drain('a', 'c');
  expect(world.verdict('a', 'failover')).toMatchObject({ answers: ['a'], targets: [{ state: 'serving' }, {}, {}] });
});

it('does not let a primary that is cut off claim the name by restarting, even if a running site is drained', () => {
  const world = started();
  world.drain('a', 'c');
  for (const other of NAMES) world.cut('a', other);
  world.run(SETTLE_MS);
  world.restart('a');
  world.run(SETTLE_MS, () => expect(world.answers('failover')).toEqual(everywhere('b')));
});

it('keeps the name at a primary whose successors have never run, or were known to be down', () => {
  const first = new SiteWorld(THREE);
  first.dead.add('b').add('c');
  first.run(SETTLE_MS, () => expect(first.answers('failover')).toEqual({ a: 'a' }));

  for (const [sites, isDrained] of [
    [{ ...THREE, c: [] }, false],
    [THREE, true],
  ] as const) {
    const world = started(sites);
    if (isDrained) world.drain('a', 'b');
    for (const site of ['b', 'c']) {
      world.dead.add(site);
      world.run(SETTLE_MS, () => expect(world.answers('failover')['a']).toBe('a'));
    }
    if (!isDrained) continue;
    world.restart('a');
    world.run(SETTLE_MS, () => expect(world.answers('failover')).toEqual({ a: 'a' }));
  }
});

it('takes out a primary that can reach the others but that they cannot reach', () => {
  const world = started();
  world.cuts.add('b a').add('c a');
  world.run(SETTLE_MS);
  expect(world.answers('failover')).toEqual(everywhere('b'));
});

it('lets both of two sites claim the name over a cut link, unless there is an observer', () => {
  const two = started({ a: THREE.a, b: THREE.b });
  two.cut('a', 'b');
  two.run(SETTLE_MS);
  expect(two.answers('failover')).toEqual({ a: 'a', b: 'b' });
  two.cuts.clear();
  two.run(FAILBACK_MS + 3 * INTERVAL_MS);
  two.run(FAILBACK_MS, () => expect(two.answers('failover')).toEqual({ a: 'a', b: 'a' }));

  const observed = started({ ...THREE, c: [] });
  observed.cut('a', 'b');
  observed.run(SETTLE_MS);
  expect(observed.answers('failover')).toEqual(everywhere('a'));
});

it.for([
  ['a', 'b'],
  ['b', 'a'],
] as const)('keeps the name of two sites away from %s while its uplink flaps', ([flapping, steady]) => {
  const property = fc.property(phases, fc.nat(3), (phaseList, ticks) => {
    const world = started({ a: THREE.a, b: THREE.b }, phaseList);
    const unchanged = (): void => expect(world.answers('failover')[steady]).toBe(steady);
    for (const onTick of [undefined, unchanged]) {
      world.cut('a', 'b');
      world.unqueried.add(flapping);
      world.run(SETTLE_MS + ticks * 250, onTick);
      world.cuts.clear();
      world.unqueried.clear();
      world.run(FAILBACK_MS / 2, unchanged);
      expect(world.answers('failover')).toEqual({ a: steady, b: steady });
    }
  });
  fc.assert(property, options);
});

it('moves no name while the only address of a site, which is also its name server, moves for four seconds', () => {
  const property = fc.property(phases, fc.nat(3), (phaseList, ticks) => {
    const world = started(THREE, phaseList);
    const unchanged = (): void => expect(world.answers('failover')).toEqual(everywhere('a'));
    world.run(ticks * 250);
    world.cuts.add('b a').add('c a');
    world.run(4_000, unchanged);
    world.cuts.clear();
    world.run(SETTLE_MS, unchanged);
  });
  fc.assert(property, options);
});

it('fails back at once if the site that took over fails', () => {
  const world = started({ a: THREE.a, b: THREE.b });
  world.withoutBackends.add('a');
  world.run(SETTLE_MS);
  world.withoutBackends.clear();
  world.run(2 * INTERVAL_MS);
  expect(world.verdict('a', 'failover').targets[0]).toMatchObject({
    state: 'standby',
    failbackInMs: expect.any(Number),
  });
  world.withoutBackends.add('b');
  world.run(2 * INTERVAL_MS);
  expect(world.answers('failover')).toEqual({ a: 'a', b: 'a' });
});

it('omits a blocked address, and moves only the address family that a site has lost', () => {
  const world = started({ a: ['10.1.0.1', '10.1.0.2', 'fd01::1'], b: ['10.2.0.1', 'fd02::1'], c: [] });
  world.blocked.add('10.1.0.2');
  world.run(SETTLE_MS);
  for (const site of NAMES)
    expect(world.verdict(site, 'weighted').targets[0]?.addresses).toEqual(['10.1.0.1', 'fd01::1']);
  world.blocked.add('fd01::1');
  world.run(SETTLE_MS);
  const answered = (policy: 'weighted' | 'failover'): string[] =>
    world.verdict('c', policy).targets.flatMap(({ state, addresses }) => (state === 'serving' ? addresses : []));
  expect(answered('weighted')).toEqual(['10.1.0.1', '10.2.0.1', 'fd02::1']);
  world.blocked.delete('fd01::1');
  world.run(FAILBACK_MS - INTERVAL_MS, () => expect(answered('failover')).toEqual(['10.1.0.1', 'fd02::1']));
  world.run(SETTLE_MS);
  expect(answered('failover')).toEqual(['10.1.0.1', 'fd01::1']);
  world.blocked.add('fd01::1');
  world.blocked.add('fd02::1');
  world.run(SETTLE_MS);
  expect(world.answers('weighted')).toEqual(everywhere('a b'));
});

it('moves only the family whose listener cannot serve, and delays its failback', () => {
  const world = started({ a: ['10.1.0.1', 'fd01::1'], b: ['10.2.0.1', 'fd02::1'], c: [] });
  const answered = (): string[] =>
    world.verdict('c', 'failover').targets.flatMap(({ state, addresses }) => (state === 'serving' ? addresses : []));
  world.shortFamily = 'IPv6';
  world.withoutBackends.add('a');
  world.run(SETTLE_MS);
  world.withoutBackends.clear();
  world.run(FAILBACK_MS - INTERVAL_MS, () => expect(answered()).toEqual(['10.1.0.1', 'fd02::1']));
  world.run(SETTLE_MS);
  expect(answered()).toEqual(['10.1.0.1', 'fd01::1']);
});

it('never answers with nothing, and agrees on the healthy sites after any sequence of failures', () => {
  const site = fc.constantFrom(...NAMES);
  const kinds = ['kill', 'restart', 'cut', 'heal', 'backends', 'block', 'drain', 'undrain'] as const;
  const steps = fc.array(fc.tuple(fc.constantFrom(...kinds), site, site, fc.integer({ min: 1, max: 24 })), {
    minLength: 5,
    maxLength: 15,
  });
  const seen = { noSiteServes: 0, drained: 0 };
  const property = fc.property(phases, steps, (phaseList, list) => {
    const world = started(THREE, phaseList);
    const neverEmpty = (): void => {
      for (const at of world.live)
        for (const policy of ['weighted', 'failover'] as const) {
          const { answers, targets } = world.verdict(at, policy);
          const chosen = targets.filter((target) => answers.includes(target.site));
          if (chosen.flatMap(({ addresses }) => addresses).length === 0) throw new Error(`${at} has no answer`);
          if (chosen.every(({ state }) => state !== 'serving')) seen.noSiteServes++;
        }
    };
    for (const [kind, one, other, ticks] of list) {
      if (kind === 'kill') world.dead.add(one);
      if (kind === 'restart') world.restart(one);
      if (kind === 'cut') world.cut(one, other);
      if (kind === 'heal') world.cuts.clear();
      if (kind === 'backends') world.withoutBackends.add(one);
      if (kind === 'block') world.blocked.add(THREE[one][0] ?? '');
      if (kind === 'drain' || kind === 'undrain') world.drain(one, other, kind === 'drain');
      world.run(ticks * 250, neverEmpty);
    }
    for (const faults of [world.cuts, world.withoutBackends, world.blocked]) faults.clear();
    for (const name of world.dead) world.restart(name);
    world.run(FAILBACK_MS + SETTLE_MS);
    const { targets } = world.verdict('a', 'weighted');
    const inService = targets.flatMap((target) => (target.state === 'drained' ? [] : target.site));
    if (inService.length < 3) seen.drained++;
    const expected = inService.length > 0 ? inService : [...NAMES];
    expect(world.answers('weighted')).toEqual(everywhere(expected.join(' ')));
    expect(world.answers('failover')).toEqual(everywhere(expected[0] ?? ''));
  });
  fc.assert(property, options);
  expect(Math.min(seen.noSiteServes, seen.drained)).toBeGreaterThan(0);
});
