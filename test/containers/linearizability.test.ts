/**
 * Injects overlapping faults into the cluster of docker-compose.yml while clients read, write, compare-and-set and
 * increment through any container. The resulting history must be linearizable.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { FatalError, rounds, waitFor } from '@flotilla/shared/testing';
import { runCombined } from '../chaos/schedule.ts';
import { Compose, composeCommand } from '../harness/compose.ts';
import type { ComposeDocument } from '../harness/compose.ts';
import { SeededRandom } from '../harness/random.ts';
import { OPERATIONS_MIN, Scenario } from '../linearizability/scenario.ts';
import { CONTAINER_FAULTS, ContainerLab, EXTRA_NODE } from './faults.ts';

const FAULTS_COUNT = rounds(6, 30);

const command = composeCommand();
if (command === null) console.log('no container engine is available: skipping the container tests');

/** Adds a fourth node, which joins the cluster when it is started. */
function addExtraService({ services }: ComposeDocument): void {
  const { environment, ...rest } = services['n3']!;
  const { FLOTILLA_PEERS: _peers, ...own } = environment ?? {};
  const joining = {
    FLOTILLA_NODE_ID: EXTRA_NODE,
    FLOTILLA_API_ADVERTISE: `${EXTRA_NODE}:7400`,
    FLOTILLA_RAFT_ADVERTISE: `${EXTRA_NODE}:7500`,
    FLOTILLA_JOIN: 'n1:7400',
  };
  services[EXTRA_NODE] = { ...rest, ports: [], volumes: ['/var/lib/flotilla'], environment: { ...own, ...joining } };
}

describe.skipIf(command === null)('a cluster of containers', () => {
  let lab: ContainerLab;
  let compose: Compose;

  beforeAll(async () => {
    lab = new ContainerLab();
    compose = new Compose(command ?? [], (document) => {
      addExtraService(document);
      lab.prepare(document, ['n1', 'n2', 'n3']);
    });
    await compose.compose('down', '--volumes', '--timeout', '1');
    await compose.compose('build');
    await compose.compose('up', '--detach', 'n1', 'n2', 'n3', 'b1', 'b2', 'b3');
    await compose.waitReady();
  });
  afterAll(async () => {
    await compose?.[Symbol.asyncDispose]();
    lab?.close();
  });

  it('keeps a cluster of containers linearizable under combined faults', async () => {
    const scenario = await Scenario.start(compose.nodes);
    const counts = await runCombined(
      { compose, lab, random: new SeededRandom() },
      {
        isDone: (count) => scenario.isDone(count, FAULTS_COUNT),
        atOnce: 2,
        nodes: compose.nodes,
        faults: CONTAINER_FAULTS,
      },
    );
    await compose.waitReady();
    const end = await scenario.end(counts, lab.missing);
    expect(end.errors).toEqual([]);
    expect(end.verdict, `see the timeline in ${end.timeline}`).toBe('linearizable');
    expect(end.operations).toBeGreaterThan(OPERATIONS_MIN);
    expect(end.injected).toBeGreaterThanOrEqual(FAULTS_COUNT);
    await waitFor(
      'equal digests at one index',
      async () => {
        const states = await Promise.all(compose.nodes.map(({ call }) => call('GET', '/v1/status')));
        if (states.some(({ status }) => status !== 200)) return false;
        const indexes = new Set(states.map((state) => state.body.appliedIndex as number));
        if (indexes.size > 1) return false;
        const digests = new Set(states.map((state) => state.body.digest as string));
        if (digests.size > 1) throw new FatalError(`digests differ at index ${[...indexes].join()}`);
        return true;
      },
      { timeoutMs: 60_000, everyMs: 50 },
    );
  });
});
