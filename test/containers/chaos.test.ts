/**
 * The cluster of docker-compose.yml loses its leader, a follower, a backend and the network while traffic flows and
 * weights change. This is a shorter version of the test with processes, with the same final checks. Then faults overlap
 * while clients read, write, compare-and-set and increment through any container, and the history must be linearizable.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { FatalError, rounds, waitFor } from '@flotilla/shared/testing';
import { runCombined } from '../chaos/schedule.ts';
import { Compose, composeCommand, PROJECT } from '../harness/compose.ts';
import type { ComposeDocument, ComposeNode } from '../harness/compose.ts';
import { expectDashboardServed } from '../harness/dashboard-files.ts';
import { SeededRandom } from '../harness/random.ts';
import { Traffic } from '../harness/traffic.ts';
import { Writer } from '../harness/writer.ts';
import { OPERATIONS_MIN, Scenario } from '../linearizability/scenario.ts';
import { CONTAINER_FAULTS, ContainerLab, EXTRA_NODE } from './faults.ts';
import { buildImage } from './image.ts';

const LEADER_KILLS = rounds(1, 5);
const FAULTS_COUNT = rounds(4, 30);
const TRAFFIC_PAUSE_MS = rounds(100, 20);
const SCENARIO_TIMEOUT_MS = rounds(900_000, 3_600_000);
const START_TIMEOUT_MS = 600_000;
const DATA = '/var/lib/flotilla';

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
  services[EXTRA_NODE] = { ...rest, ports: [], volumes: [DATA], environment: { ...own, ...joining } };
}

describe.skipIf(command === null)('a cluster of containers', () => {
  let lab: ContainerLab;
  let cluster: Compose;
  let traffic: Traffic;
  let writer: Writer;

  beforeAll(async () => {
    lab = new ContainerLab();
    cluster = new Compose(command ?? [], (document) => {
      addExtraService(document);
      lab.prepare(document, ['n1', 'n2', 'n3']);
      // The lab replaces the volumes of the nodes, so another container gets an ordinary one.
      document.services['b1']!.volumes = [DATA];
    });
    await Promise.all([cluster.compose('down', '--volumes', '--timeout', '1'), buildImage(PROJECT)]);
    await cluster.compose('build');
    await cluster.compose('up', '--detach', 'n1', 'n2', 'n3', 'b1', 'b2', 'b3');
    await cluster.waitReady();
    const targets = cluster.nodes.map(({ id, webPort }) => ({ id, host: '127.0.0.1', port: webPort }));
    traffic = new Traffic({ targets, pauseMs: TRAFFIC_PAUSE_MS }).start();
    writer = new Writer(cluster.nodes, 'b1', 200).start();
  }, START_TIMEOUT_MS);
  afterAll(async () => {
    await Promise.all([writer?.stop(), traffic?.stop()]);
    await cluster?.[Symbol.asyncDispose]();
    lab?.close();
  });

  async function whileDown(node: ComposeNode, down: () => Promise<unknown>, up: () => Promise<unknown>): Promise<void> {
    traffic.markDown(node.id);
    node.isRunning = false;
    await down();
    const before = writer.acknowledgedCount;
    await waitFor('an accepted write', () => writer.acknowledgedCount > before, { timeoutMs: 20_000 });
    await up();
    await cluster.waitReady([node]);
    node.isRunning = true;
    traffic.markUp(node.id);
    expectNoErrors();
  }

  function expectNoErrors(): void {
    const { failed, wrong, errors } = traffic.report();
    expect({ failed, wrong, errors }).toEqual({ failed: 0, wrong: 0, errors: [] });
  }

  async function waitForEqualDigests(): Promise<void> {
    await waitFor(
      'equal digests at one index',
      async () => {
        const states = await Promise.all(cluster.nodes.map(({ call }) => call('GET', '/v1/status')));
        if (states.some(({ status }) => status !== 200)) return false;
        const indexes = new Set(states.map((state) => state.body.appliedIndex as number));
        if (indexes.size > 1) return false;
        const digests = new Set(states.map((state) => state.body.digest as string));
        if (digests.size > 1) throw new FatalError(`digests differ at index ${[...indexes].join()}`);
        return true;
      },
      { timeoutMs: 60_000, everyMs: 50 },
    );
  }

  const kill = (node: ComposeNode): Promise<void> =>
    whileDown(
      node,
      () => cluster.docker(['kill'], node.id),
      () => cluster.docker(['start'], node.id),
    );

  const follower = async (): Promise<ComposeNode> => {
    const leader = await cluster.leader();
    return cluster.nodes.find((node) => node !== leader)!;
  };

  async function expectTokenRequired(): Promise<void> {
    const response = await fetch(`http://127.0.0.1:${7401 + 5_000}/v1/members`);
    expect(response.status).toBe(401);
  }

  async function expectHealthChecksToPass(): Promise<void> {
    for (const id of ['n1', 'b1']) {
      const test = await cluster.docker(['inspect', '--format', '{{json .Config.Healthcheck.Test}}'], id);
      const [, ...check] = JSON.parse(test) as string[];
      await waitFor(`${id} to be healthy`, async () => (await cluster.docker(['exec'], id, ...check)) === '');
    }
  }

  async function expectCommandToFindItsNode(): Promise<void> {
    expect(await cluster.compose('exec', '-T', 'n1', 'flotilla', 'status')).toMatch(/n3 +(leader|follower)/);
  }

  async function expectNewVolumeWritable(): Promise<void> {
    expect(await cluster.docker(['exec'], 'b1', 'sh', '-c', `touch ${DATA}/file && id -un`)).toBe('node');
  }

  async function killLeaders(): Promise<void> {
    for (let count = 0; count < LEADER_KILLS; count += 1) await kill(await cluster.leader());
  }

  async function killFollower(): Promise<void> {
    await kill(await follower());
  }

  async function disconnectFollower(): Promise<void> {
    const node = await follower();
    const cutOff = async (): Promise<void> => {
      await cluster.disconnect(node.id);
      const alone = async (): Promise<boolean> => (await cluster.inside(node.id, '/v1/status')).body.quorum === false;
      await waitFor('the node to report the loss of quorum', alone, { timeoutMs: 30_000, everyMs: 500 });
      expect((await cluster.inside(node.id, '/v1/pools/api?consistency=local')).status).toBe(200);
      expect((await cluster.inside(node.id, '/v1/pools/api')).status).toBe(503);
    };
    await whileDown(node, cutOff, () => cluster.connect(node.id));
  }

  async function killBackend(): Promise<void> {
    const verdict = async (): Promise<string> => {
      const { body } = await cluster.nodes[0]!.call('GET', '/v1/health');
      return body.items.find((item: { backend: string }) => item.backend === 'b3').verdict as string;
    };
    await cluster.docker(['kill'], 'b3');
    await waitFor('the verdict down', async () => (await verdict()) === 'down', { timeoutMs: 40_000, everyMs: 100 });
    await cluster.docker(['start'], 'b3');
    await waitFor('the verdict up', async () => (await verdict()) === 'up', { timeoutMs: 40_000, everyMs: 100 });
    expectNoErrors();
  }

  async function expectNothingLost(): Promise<void> {
    await waitFor('enough responses', () => traffic.okCount > 500);
    const { possible, acknowledged } = await writer.stop();
    const report = await traffic.stop();
    console.log(
      `${acknowledged.length} writes acknowledged;`,
      JSON.stringify({ ...report, errors: report.errors.length }),
    );
    expect(report).toMatchObject({ failed: 0, wrong: 0, errors: [] });
    expect(report.ok).toBeGreaterThan(500);
    await waitForEqualDigests();
    for (const node of cluster.nodes) {
      const { body } = await node.call('GET', '/v1/pools/api/backends/b1?consistency=local');
      expect([...possible]).toContain(body.weight);
    }
  }

  /** The history must contain every write, so the writer must have stopped. */
  async function expectLinearizableUnderCombinedFaults(): Promise<void> {
    const scenario = await Scenario.start(cluster.nodes);
    const counts = await runCombined(
      { compose: cluster, lab, random: new SeededRandom() },
      {
        isDone: (count) => scenario.isDone(count, FAULTS_COUNT),
        atOnce: 2,
        nodes: cluster.nodes,
        faults: CONTAINER_FAULTS,
      },
    );
    await cluster.waitReady();
    const end = await scenario.end(counts, lab.missing);
    expect(end.errors).toEqual([]);
    expect(end.verdict, `see the timeline in ${end.timeline}`).toBe('linearizable');
    expect(end.operations).toBeGreaterThan(OPERATIONS_MIN);
    expect(end.injected).toBeGreaterThanOrEqual(FAULTS_COUNT);
    await waitForEqualDigests();
  }

  async function stopAllContainers(): Promise<void> {
    await cluster.compose('stop');
    const states = await cluster.compose('ps');
    expect(states).not.toMatch(/\bUp\b|running/);
  }

  it('serves through single faults, stays linearizable under combined faults, and stops', {
    timeout: SCENARIO_TIMEOUT_MS,
  }, async () => {
    await expectDashboardServed(cluster.nodes[0]!.call);
    await expectTokenRequired();
    await expectHealthChecksToPass();
    await expectCommandToFindItsNode();
    await expectNewVolumeWritable();
    await killLeaders();
    await killFollower();
    await disconnectFollower();
    await killBackend();
    await expectNothingLost();
    await expectLinearizableUnderCombinedFaults();
    await stopAllContainers();
  });
});
