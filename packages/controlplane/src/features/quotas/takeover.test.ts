/** Simulates nodes that lose their share of the rate limits and get it back, with direct reports and through a hub. */
import { seeds } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { type Limit, type SimulatedNode, Simulation, STEP_MS } from './testing/simulation.ts';
import { admittedRate } from './testing/traffic.ts';
import { COPY_WAIT_MS } from './vacancies.ts';

const API: Limit = { requests: 1_000, perMs: 1_000 };
const LOGINS: Limit = { requests: 5, perMs: 600_000, client: 2 };
const SEEDS = seeds({ few: 10, many: 100, kept: [993_302_804, 1_071_549_630, 1_542_397_563] });

/** Floods the nodes, and checks which part of the limit they admit together. */
function expectPart(cluster: Simulation, nodes: readonly SimulatedNode[], part: number): void {
  const offered = cluster.nodes.map((node) => (nodes.includes(node) ? 3_000 : 0));
  admittedRate(cluster, API, offered, 2_500);
  expect(admittedRate(cluster, API, offered, 1_000) / API.requests).toBeCloseTo(part, 1);
}

function cutOff(cluster: Simulation, node: SimulatedNode): SimulatedNode[] {
  cluster.isCut = (from, to) => from === node || to === node;
  return cluster.nodes.filter((other) => other !== node);
}

describe.each([3, 7])('%i nodes', (count) => {
  it.each([0, 2])('exceeds the rate by one share while node %i is cut off, and not afterwards', (at) => {
    const cluster = new Simulation({ count });
    const others = cutOff(cluster, cluster.node(at));
    cluster.commitHolders(others, others);
    expectPart(cluster, others, 1);
    expectPart(cluster, cluster.nodes, 1 + 1 / count);
    cluster.isCut = () => false;
    cluster.commitHolders(cluster.nodes);
    expectPart(cluster, cluster.nodes, 1);
    cutOff(cluster, cluster.node(at));
    expectPart(cluster, others, 1 - 1 / count);
  });

  it('lets a drained node serve from the common budget, and from one share if it is cut off', () => {
    const cluster = new Simulation({ count });
    const drained = cluster.node(count - 1);
    cluster.commitHolders(cluster.nodes.slice(0, -1));
    expectPart(cluster, [drained], 1);
    expectPart(cluster, cluster.nodes, 1);
    cutOff(cluster, drained);
    expectPart(cluster, [drained], 1 / count);
  });

  it.each(['dead', 'alive'])('reserves the share again of a new holder that is %s but out of contact', (liveness) => {
    const cluster = new Simulation({ count });
    const others = cutOff(cluster, cluster.node(2));
    cluster.commitHolders(others);
    cluster.run(100);
    cluster.commitHolders(cluster.nodes);
    if (liveness === 'dead') cluster.lost = ['n3'];
    else cluster.run(COPY_WAIT_MS);
    expectPart(cluster, cluster.nodes, 1);
  });

  it.each(SEEDS)('neither rejects nor frees a client while a node stops and returns (seed %i)', (seed) => {
    const cluster = new Simulation({ count, seed });
    const node = cluster.node(seed % 3);
    const others = cluster.nodes.filter((other) => other !== node);
    expect(admittedRate(cluster, LOGINS, [0, 500], 2_000) * 2).toBe(5);
    const seen = { rejected: 0, freed: 0, highestCost: 1 };
    const send = (): void => {
      const target = others[Math.floor(cluster.random() * others.length)]!;
      seen.rejected += 1 - cluster.request(target, { requests: 550, perMs: 1_000 });
      seen.freed += cluster.request(target, LOGINS) + cluster.request(node, LOGINS);
      seen.highestCost = Math.max(seen.highestCost, target.quotas.shares.cost(cluster.nowMs));
    };
    cluster.run(1_000 * cluster.random(), send);
    cluster.commitHolders(others);
    cluster.run(10, send);
    node.exchange = null;
    cluster.run(3_000 + 1_000 * cluster.random(), send);
    cluster.restart(node);
    cluster.commitHolders(cluster.nodes);
    cluster.run(3_000, send);
    expect(seen).toEqual({ rejected: 0, freed: 0, highestCost: 1 });
    expect(node.quotas.shares.cost(cluster.nowMs)).toBe(1);
  });

  it.each(SEEDS)('exceeds the rate by at most the share that was taken, under random faults (seed %i)', (seed) => {
    const cluster = new Simulation({ count, seed });
    const others = cluster.nodes.toSpliced(seed % count, 1);
    // The level of a leaky bucket is the largest excess over the bound in any interval that ends now.
    let [level, highest] = [0, 0];
    for (let phase = 0; phase < 8; phase++) {
      if (cluster.disturb()) level = Math.min(level, API.requests);
      const informed = cluster.nodes.filter(() => cluster.random() < 0.8);
      cluster.commitHolders(phase % 4 === 3 ? cluster.nodes : others, informed);
      cluster.run(cluster.random() * 3_000, () => {
        level = Math.max(0, level - STEP_MS * (1 + 1 / count));
        for (const node of cluster.nodes) level += cluster.request(node, API, 200);
        highest = Math.max(highest, level);
      });
    }
    // Two bursts, and with a hub two seconds at the bound, until a loss of contact takes effect.
    expect(highest).toBeLessThan((2 + (cluster.usesHub ? 2 * (1 + 1 / count) : 0)) * API.requests);
  });
});

it('does not give the whole limit to each of two drained nodes that cannot reach each other', () => {
  const cluster = new Simulation({ count: 5 });
  const drained = cluster.nodes.slice(3);
  cluster.commitHolders(cluster.nodes.slice(0, 3));
  cluster.isCut = (from, to) => drained.includes(from) && drained.includes(to);
  cluster.run(2_000);
  expectPart(cluster, drained, 2 / 4);
});
