/**
 * Clients read, write, compare-and-set and increment through any node while overlapping faults are injected from a
 * seed. The resulting history must be linearizable.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { rounds } from '@flotilla/shared/testing';
import { FAULTS } from '../chaos/faults.ts';
import { runCombined } from '../chaos/schedule.ts';
import { Cluster, WITH_FAULTS } from '../harness/cluster.ts';
import { SeededRandom } from '../harness/random.ts';
import { OPERATIONS_MIN, Scenario } from './scenario.ts';

const FAULTS_COUNT = rounds(8, 60);

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start(WITH_FAULTS);
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

it('keeps a cluster of processes linearizable under combined faults', async () => {
  const { nodes } = cluster;
  const scenario = await Scenario.start(nodes);
  const counts = await runCombined(
    {
      cluster,
      random: new SeededRandom(),
      onDown: () => undefined,
      onUp: () => undefined,
      killBackend: async (_id, kill) => void (await kill()),
      onBackendUp: () => undefined,
    },
    {
      isDone: (count) => scenario.isDone(count, FAULTS_COUNT),
      atOnce: 2,
      nodes,
      faults: FAULTS.filter(({ name }) => name !== 'backend killed'),
    },
  );
  cluster.heal();
  await cluster.leader();
  const end = await scenario.end(counts, cluster.faults.missing);
  expect(end.errors).toEqual([]);
  expect(end.verdict, `see the timeline in ${end.timeline}`).toBe('linearizable');
  expect(end.operations).toBeGreaterThan(OPERATIONS_MIN);
  expect(end.injected).toBeGreaterThanOrEqual(FAULTS_COUNT);
  await cluster.converge(30_000);
});
