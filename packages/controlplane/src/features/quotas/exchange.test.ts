/** Tests the sharing of limits in a simulated cluster: accuracy while it is healthy, and the upper bound under faults. */
import { seeds } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { type Limit, type SimulatedNode, Simulation, STEP_MS } from './testing/simulation.ts';
import { admittedRate } from './testing/traffic.ts';

const API: Limit = { requests: 1_000, perMs: 1_000 };
const LOGINS: Limit = { requests: 5, perMs: 60_000 };
const SEEDS = seeds({ few: 10, many: 300 });

/** Sends `count` requests to each of the nodes, 100 ms apart. */
function admittedSlowly(cluster: Simulation, limit: Limit, nodes: readonly SimulatedNode[], count: number): number {
  let admitted = 0;
  for (let sent = 0; sent < count * nodes.length; sent++) {
    admitted += cluster.request(nodes[sent % nodes.length]!, limit);
    cluster.run(100);
  }
  return admitted;
}

function expectNear(actual: number, expected: number): void {
  expect(actual).toBeGreaterThan(expected * 0.95);
  expect(actual).toBeLessThan(expected * 1.05);
}

describe('rate limits', () => {
  it.each([
    ['the default burst', API],
    ['a burst of 1', { ...API, burst: 1 }],
    ['a low rate', { requests: 100, perMs: 1_000 }],
  ])('stays within 5 percent of a limit with %s two seconds after the traffic moves', (_, limit) => {
    const cluster = new Simulation();
    for (const offered of [[5_000], [2_000, 2_000, 2_000], [0, 0, 2_000], [30, 3_000, 300]]) {
      admittedRate(cluster, limit, offered, 2_000);
      expectNear(admittedRate(cluster, limit, offered, 1_000), limit.requests);
    }
  });

  it('admits all requests of a client that stays below the limit on any nodes', () => {
    const cluster = new Simulation();
    let refused = 0;
    for (const nodes of [[0], [1], [0, 1, 2]])
      cluster.run(2_000, () => {
        const node = cluster.node(nodes[Math.floor(cluster.random() * nodes.length)]!);
        refused += 1 - cluster.request(node, { requests: 550, perMs: 1_000 });
      });
    expect(refused).toBe(0);
  });

  it.each([1, 2, 5])('admits exactly %i requests of a limit per minute, on one node or in turn', (requests) => {
    for (const count of [1, 3]) {
      const cluster = new Simulation();
      expect(admittedSlowly(cluster, { ...LOGINS, requests }, cluster.nodes.slice(0, count), 7)).toBe(requests);
    }
  });

  it.each(SEEDS)('exceeds the burst only by rounding if a client floods all nodes at once (seed %i)', (seed) => {
    const cluster = new Simulation({ seed });
    const admitted = admittedRate(cluster, { requests: 300, perMs: 86_400_000 }, [1e6, 1e6, 1e6], 1_000);
    expect(admitted).toBeGreaterThanOrEqual(300);
    expect(admitted).toBeLessThanOrEqual(302);
  });

  it('serves a third of a burst at once, and most of it on a node that has all the traffic', () => {
    const cluster = new Simulation();
    expect(cluster.request(cluster.node(0), API, 1_000)).toBe(334);
    cluster.run(2_000);
    expect(cluster.request(cluster.node(0), API, 1_000)).toBeGreaterThan(850);
  });

  it.each(SEEDS)(
    'admits 1/n of the burst at once from a new client, on any node and after any traffic (seed %i)',
    (seed) => {
      const cluster = new Simulation({ seed, count: 2 + (seed % 4) });
      for (let client = 2; client < 8; client++) {
        const offered = cluster.nodes.map(() => (cluster.random() < 0.5 ? 0 : cluster.random() * 900));
        admittedRate(cluster, API, offered, 1_500);
        if (client === 6) cluster.node(0).exchange = null;
        const node = cluster.node(Math.floor(cluster.random() * cluster.nodes.length));
        const atOnce = 1 + Math.floor(cluster.random() * 50);
        const limit = { requests: atOnce * cluster.nodes.length, perMs: 60_000, client };
        expect(cluster.request(node, limit, atOnce)).toBe(atOnce);
      }
    },
  );

  it.each(SEEDS)('admits 1/n of the burst at once from a client whose bucket has refilled (seed %i)', (seed) => {
    const cluster = new Simulation({ seed });
    const limit = { requests: 60, perMs: 1_000 };
    for (let visit = 0; visit < 10; visit++) {
      admittedRate(cluster, limit, [9_000, 9_000, 9_000], 2 + cluster.random() * 20);
      cluster.run(2_500);
      expect(cluster.request(cluster.node(visit % 3), limit, 20)).toBe(20);
      cluster.run(1_500);
    }
  });

  it('makes a client pay back what it gains by flooding a busy node and the idle ones at once', () => {
    const cluster = new Simulation();
    admittedRate(cluster, API, [900], 3_000);
    const limit = { requests: 300, perMs: 3_000, client: 2 };
    const atOnce = cluster.nodes.reduce((sum, node) => sum + cluster.request(node, limit, 300), 0);
    expect(atOnce).toBeLessThan(1.55 * limit.requests);
    const later = admittedRate(cluster, limit, [500, 500, 500], 3_000) * 3;
    expect(atOnce + later).toBeLessThanOrEqual(2 * limit.requests + cluster.nodes.length);
  });

  it('gives each side of a partition the shares of its nodes, and pools them again afterwards', () => {
    const cluster = new Simulation();
    cluster.isCut = (from, to) => (from.id === 'n3') !== (to.id === 'n3');
    admittedRate(cluster, API, [3_000, 0, 3_000], 3_000);
    expectNear(admittedRate(cluster, API, [3_000], 1_000), 667);
    admittedRate(cluster, API, [0, 0, 3_000], 500);
    expectNear(admittedRate(cluster, API, [0, 0, 3_000], 1_000), 333);
    cluster.isCut = () => false;
    admittedRate(cluster, API, [0, 0, 3_000], 2_000);
    expectNear(admittedRate(cluster, API, [0, 0, 3_000], 1_000), 1_000);
  });

  it('does not lend the share of an idle node to two nodes that cannot reach each other', () => {
    const cluster = new Simulation();
    cluster.isCut = (from, to) => from.id !== 'n2' && to.id !== 'n2';
    admittedRate(cluster, API, [3_000, 0, 3_000], 4_000);
    expectNear(admittedRate(cluster, API, [3_000, 0, 3_000], 1_000), 667);
  });

  it('keeps an exhausted key exhausted through restarts of all nodes in turn', () => {
    const cluster = new Simulation();
    expect(admittedSlowly(cluster, LOGINS, cluster.nodes, 2)).toBe(5);
    for (const node of cluster.nodes) {
      cluster.restart(node);
      expect(admittedRate(cluster, LOGINS, [500, 500, 500], 500)).toBe(0);
      cluster.startControl(node);
      expect(admittedRate(cluster, LOGINS, [500, 500, 500], 500)).toBe(0);
    }
  });

  it('does not give most of a burst to two nodes after a control thread has restarted', () => {
    const cluster = new Simulation();
    admittedRate(cluster, API, [900], 3_000);
    cluster.startControl(cluster.node(1));
    admittedRate(cluster, API, [0, 50], 2_000);
    const parts = cluster.nodes.map((node) => cluster.request(node, API, 1_000));
    expect(parts.filter((part) => part > 500).length, parts.join(', ')).toBeLessThanOrEqual(1);
  });

  it('gives no new burst to a node that restarts without its peers', () => {
    const cluster = new Simulation();
    cluster.isCut = () => true;
    cluster.restart(cluster.node(0));
    // A restarted node assumes an empty bucket. The test runs past the 1 s in which that would have refilled.
    for (let step = 0; step < 4; step++) expectNear(admittedRate(cluster, API, [3_000], 500), 333);
  });

  it('gives the whole limit to the remaining nodes once a dead one is no longer counted', () => {
    const cluster = new Simulation();
    cluster.node(2).exchange = null;
    for (const node of cluster.nodes) cluster.setMembers(node, cluster.nodes.slice(0, 2));
    admittedRate(cluster, API, [3_000], 2_000);
    expectNear(admittedRate(cluster, API, [3_000], 1_000), 1_000);
  });

  it.each(SEEDS)('never exceeds the rate under random faults, and the burst less than twice (seed %i)', (seed) => {
    const cluster = new Simulation({ seed, count: seed % 3 === 0 ? 5 : 3 });
    const limit = { ...API, burst: seed % 2 === 0 ? 1_000 : 5_000 };
    // The level of a leaky bucket is the largest excess over the rate in any interval that ends now.
    let [level, highest] = [0, 0];
    for (let phase = 0; phase < 10; phase++) {
      if (cluster.disturb()) level = Math.min(level, limit.burst);
      const busy = cluster.nodes.filter(() => cluster.random() < 0.7);
      cluster.run(cluster.random() * 2_500, () => {
        level = Math.max(0, level - STEP_MS);
        for (const node of busy) level += cluster.request(node, limit, 200);
        highest = Math.max(highest, level);
      });
    }
    expect(highest).toBeLessThan(2 * limit.burst);
  });

  it('makes four calls per second to each peer while there is no traffic', () => {
    const cluster = new Simulation();
    const before = cluster.callsCount;
    cluster.run(1_000);
    expect(cluster.callsCount - before).toBe(3 * 2 * 4);
  });
});
