/** Tests the sharing of limits through a hub in simulated clusters of up to fifty nodes. */
import { seeds } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { type Limit, Simulation, STEP_MS } from '../testing/simulation.ts';
import { admittedRate } from '../testing/traffic.ts';

const API: Limit = { requests: 1_000, perMs: 1_000 };
const LOGINS: Limit = { requests: 5, perMs: 600_000 };
/** The kept seed has fifty nodes, as only one in 25 does. */
const SEEDS = seeds({ few: 10, many: 100, kept: [1] });

const onAll = (rate: number): number[] => Array.from({ length: 50 }, () => rate);
const onNode = (at: number, rate: number): number[] => onAll(0).with(at, rate);

function expectRate(cluster: Simulation, offered: readonly number[], expected: number): void {
  admittedRate(cluster, API, offered, 2_000);
  expect(admittedRate(cluster, API, offered, 1_000) / expected).toBeCloseTo(1, 1);
}

function callsPerSecond(cluster: Simulation, offered: readonly number[] = []): number[] {
  for (const node of cluster.nodes) node.callsCount = 0;
  admittedRate(cluster, API, offered, 1_000);
  return cluster.nodes.map(({ callsCount }) => callsCount);
}

it.each([6, 50])('costs each of %i idle nodes four calls per second, except for the hub', (count) => {
  const [hub, ...others] = callsPerSecond(new Simulation({ count }));
  expect(new Set(others)).toEqual(new Set([4]));
  expect(hub).toBe(4 * others.length);
});

it('keeps fifty nodes within 5 percent of a rate as the traffic moves, with a bounded number of calls', () => {
  const cluster = new Simulation({ count: 50 });
  for (const offered of [onNode(7, 5_000), onNode(0, 2_000), onAll(100)]) expectRate(cluster, offered, 1_000);
  expect(Math.max(...callsPerSecond(cluster, onAll(1_000)))).toBeLessThan(800);
});

it('admits one burst and at most one request per node if a client floods fifty nodes at once', () => {
  const admitted = admittedRate(new Simulation({ count: 50 }), { requests: 300, perMs: 86_400_000 }, onAll(1e5), 1_000);
  expect(admitted).toBeGreaterThanOrEqual(300);
  expect(admitted).toBeLessThan(350);
});

it('admits one burst to a client that takes all it can get from one node after another', () => {
  const cluster = new Simulation({ count: 12 });
  // The client starts between two rounds of reports, so that only the hub's polls inform the idle nodes in time.
  cluster.run(100);
  let admitted = 0;
  for (let turn = 0; turn < 50; turn++) {
    admitted += cluster.request(cluster.node(turn % 12), { requests: 300, perMs: 86_400_000 }, 300);
    cluster.run(20);
  }
  expect(admitted).toBeGreaterThanOrEqual(300);
  expect(admitted).toBeLessThan(308);
});

it('admits all requests of a client at half its rate on one of fifty equally busy nodes', () => {
  const cluster = new Simulation({ count: 50 });
  let refused = 0;
  const send = (): void => {
    if (cluster.nowMs % 50 === 0)
      for (const node of cluster.nodes) cluster.request(node, { requests: 1e7, perMs: 1_000, client: 2 }, 25);
    refused += 1 - cluster.request(cluster.node(3), API);
  };
  cluster.run(1_000, send);
  refused = 0;
  cluster.run(1_000, send);
  expect(refused).toBe(0);
});

it('enforces a limit below the number of nodes, also through restarts of the hub and of another node', () => {
  const cluster = new Simulation({ count: 50 });
  let admitted = 0;
  for (const node of cluster.nodes.slice(20, 28)) {
    admitted += cluster.request(node, LOGINS);
    cluster.run(300);
  }
  expect(admitted).toBe(5);
  for (const node of [cluster.node(0), cluster.node(9)]) {
    cluster.restart(node);
    expect(admittedRate(cluster, LOGINS, onAll(50), 1_500)).toBe(0);
    expect(node.quotas.shares.hasHistory).toBe(true);
  }
});

it.each(['stops', 'is cut off'])('keeps serving on a busy node while the hub %s', (fault) => {
  const cluster = new Simulation({ count: 50 });
  const [hub, busy] = [cluster.node(0), cluster.node(40)];
  admittedRate(cluster, API, onNode(40, 500), 1_000);
  cluster.run(1_000);
  if (fault === 'stops') hub.exchange = null;
  else cluster.isCut = (from, to) => from === hub || to === hub;
  for (let step = 0; step < 30; step++) {
    expect(cluster.request(busy, API, 30)).toBe(30);
    cluster.run(100);
  }
});

it('gives each side of a partition its own hub and the shares of its nodes, and pools them again afterwards', () => {
  const cluster = new Simulation({ count: 50 });
  const side = new Set(cluster.nodes.slice(0, 20));
  cluster.isCut = (from, to) => side.has(from) !== side.has(to);
  cluster.run(2_000);
  expectRate(cluster, onNode(5, 3_000), 400);
  expectRate(cluster, onNode(45, 3_000), 600);
  cluster.run(600);
  expect(new Set(callsPerSecond(cluster).slice(21))).toEqual(new Set([4]));
  cluster.isCut = () => false;
  expectRate(cluster, onNode(45, 3_000), 1_000);
});

it('keeps the limits while the nodes switch between the two protocols one by one', () => {
  const cluster = new Simulation({ count: 6 });
  expect(admittedRate(cluster, LOGINS, [0, 500], 1_000)).toBe(5);
  for (const usesHub of [false, true]) {
    cluster.usesHub = usesHub;
    for (const node of cluster.nodes) {
      cluster.startControl(node);
      cluster.run(300);
      expect(cluster.request(node, LOGINS)).toBe(0);
    }
    cluster.run(2_000);
  }
});

it.each(SEEDS)('keeps a rate through a hub under random faults (seed %i)', (seed) => {
  const cluster = new Simulation({ seed, count: seed % 25 === 1 ? 50 : 7 });
  // The level of a leaky bucket is the largest excess over the rate in any interval that ends now.
  let [level, highestLevel] = [0, 0];
  for (let phase = 0; phase < 10; phase++) {
    if (cluster.disturb()) level = Math.min(level, API.requests);
    const busy = cluster.nodes.filter(() => cluster.random() < 0.5);
    cluster.run(cluster.random() * 4_000, () => {
      level = Math.max(0, level - STEP_MS);
      for (const node of busy) {
        level += cluster.request(node, API, 200);
      }
      highestLevel = Math.max(highestLevel, level);
    });
  }
  // The burst itself, one more from outdated buckets, and two seconds of the rate until a loss of contact takes effect.
  expect(highestLevel).toBeLessThan(4 * API.requests);
});
