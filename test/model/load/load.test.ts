/**
 * Compares simulated clusters that share their load with one node, and with clusters that do not. Response times are
 * compared under a fixed seed, because they are estimates that vary by chance.
 */
import { seeds } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { type Scenario, simulate } from './simulation.ts';

test.each([
  [3, 1.1],
  [9, 1.25],
])('%i nodes respond within %f times the time of one node', (nodes, ratio) => {
  expect(simulate({ nodes }).meanMs / simulate({ nodes: 1 }).meanMs).toBeLessThan(ratio);
});

test.each<[string, number, Scenario]>([
  ['requests of 1 ms', 1.05, { serviceMs: 1 }],
  ['requests of 10 ms', 1.05, { serviceMs: 10 }],
  ['requests of 10 s', 0.9, { serviceMs: 10_000, requests: 4_000 }],
  ['unequal backends', 0.9, { slowdown: 3 }],
  ['nine tenths of the traffic at one node', 1, { skew: 0.85 }],
  ['20 ms between nodes', 0.9, { delayMs: 20 }],
  ['requests that are shorter than the network delay', 1.05, { serviceMs: 10, delayMs: 20 }],
  ['many workers and distant nodes', 1.05, { workers: 16, delayMs: 40 }],
  ['WebSockets and then very short requests', 1.05, { tunnels: 1_800, serviceMs: 2, load: 0.4 }],
  ['WebSockets and then short requests at nine nodes', 1.15, { tunnels: 1_800, serviceMs: 10, nodes: 9 }],
  ['p2c', 0.95, { pool: { algorithm: 'p2c' } }],
  ['ewma', 0.95, { pool: { algorithm: 'ewma' } }],
  ['bounded hashing', 0.99, { pool: { algorithm: 'rendezvous', boundedLoadRatio: 1.25 } }],
])('with %s, shared load gives at most %f times the response time of local load', (_name, ratio, scenario) => {
  const local = simulate({ ...scenario, pool: { ...scenario.pool, loadScope: 'node' } });
  expect(local.messageRate).toBe(0);
  expect(simulate(scenario).meanMs / local.meanMs).toBeLessThan(ratio);
});

const WITHOUT_SHARING: Scenario[] = [
  { serviceMs: 1 },
  { pool: { algorithm: 'round-robin' } },
  { pool: { algorithm: 'rendezvous' } },
];

test.each(seeds({ few: 1, many: 50 }).flatMap((seed) => WITHOUT_SHARING.map((scenario) => ({ ...scenario, seed }))))(
  'nodes send no load with %j',
  (scenario) => expect(simulate({ ...scenario, requests: 5_000 }).messageRate).toBe(0),
);
