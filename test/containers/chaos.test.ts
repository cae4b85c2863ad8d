/**
 * Runs `docker compose run --rm chaos` against the cluster of docker-compose.yml, as a user would. Then faults overlap
 * while clients read, write, compare-and-set and increment through any container, and the history must be linearizable.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { rounds, TEST_SEED, waitFor } from '@flotilla/shared/testing';
import { BACKENDS, NODES, waitForEqualDigests } from '../chaos/compose/cluster.ts';
import { freeze } from '../chaos/compose/freezer.ts';
import { runCombined } from '../chaos/schedule.ts';
import { Compose, composeCommand, NETWORK, PROJECT } from '../harness/compose.ts';
import type { ComposeDocument } from '../harness/compose.ts';
import { expectDashboardServed } from '../harness/dashboard-files.ts';
import { SeededRandom } from '../harness/random.ts';
import { OPERATIONS_MIN, Scenario } from '../linearizability/scenario.ts';
import { CONTAINER_FAULTS, ContainerLab, EXTRA_NODE } from './faults.ts';
import { buildImage } from './image.ts';

const COMMAND_RUNS = rounds(1, 5);
const FAULTS_COUNT = rounds(4, 30);
const SCENARIO_TIMEOUT_MS = rounds(900_000, 3_600_000);
const START_TIMEOUT_MS = 600_000;
const DATA = '/var/lib/flotilla';

const command = composeCommand();
if (command === null) console.log('no container engine is available: skipping the container tests');

/** Keeps a run busy until the test ends it. */
const repeated = (fault: string): string[] => Array.from({ length: 10 }, () => fault);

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
  let runsCount = 0;

  beforeAll(async () => {
    lab = new ContainerLab();
    cluster = new Compose(command ?? [], (document) => {
      addExtraService(document);
      lab.prepare(document, NODES);
      // The lab replaces the volumes of the nodes, so another container gets an ordinary one.
      document.services['b1']!.volumes = [DATA];
    });
    await Promise.all([cluster.compose('down', '--volumes', '--timeout', '1'), buildImage(PROJECT)]);
    await cluster.compose('build');
    await cluster.compose('up', '--detach', ...NODES, ...BACKENDS);
    await cluster.waitReady();
  }, START_TIMEOUT_MS);
  afterAll(async () => {
    // `down` does not end a run that a failed assertion has left behind.
    for (; runsCount > 0; runsCount -= 1)
      await cluster.docker(['rm', '--force'], `chaos-${runsCount}`).catch(() => undefined);
    await cluster?.[Symbol.asyncDispose]();
    lab?.close();
  });

  function chaos(...args: string[]) {
    const name = `chaos-${++runsCount}`;
    const running = cluster.start('run', '--rm', '-T', '--name', `${PROJECT}-${name}`, 'chaos', ...args);
    let output = '';
    running.child.stdout?.on('data', (chunk: string) => (output += chunk));
    return {
      docker: (...words: string[]) => cluster.docker(words, name),
      output: () => output,
      printed: (text: string) =>
        waitFor(text, () => output.includes(text) || Promise.reject(new Error(output)), { timeoutMs: 120_000 }),
      /** The output, followed by the exit code. */
      result: running.then(
        () => `${output}exit 0`,
        (error: { code: number; stderr: string }) => `${error.stderr}${output}exit ${error.code}`,
      ),
    };
  }

  /** Reads the configuration through the published port of each node, and the aliases from Docker. */
  function readSetup(): Promise<unknown> {
    const format = '{{range .NetworkSettings.Networks}}{{json .Aliases}}{{end}}';
    return Promise.all(
      cluster.nodes.map(async ({ id, call }) => ({
        listeners: (await call('GET', '/v1/listeners')).body.items.map(({ name }: { name: string }) => name),
        pools: (await call('GET', '/v1/pools')).body.items.filter(({ name }: { name: string }) => name !== 'added'),
        aliases: new Set(JSON.parse(await cluster.docker(['inspect', '--format', format], id))),
      })),
    );
  }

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

  async function expectInterruptedRunToRestore(): Promise<void> {
    const before = await readSetup();
    const run = chaos(...repeated('disconnect-follower'));
    await run.printed(' leads');
    await run.docker('kill', '--signal', 'SIGINT');
    expect(await run.result).toMatch(/NO VERDICT: The test was interrupted.\nexit 2$/);
    expect(await readSetup()).toEqual(before);
  }

  async function expectCommandToPass(seed: number): Promise<void> {
    const { call } = cluster.nodes[0]!;
    const before = await readSetup();
    // A killed run leaves its pool behind.
    await call('PUT', '/v1/pools/flotilla-chaos', { body: {} });
    const run = chaos('--seed', String(seed));
    await run.printed('event');
    expect(await chaos().result).toMatch(/Another chaos test is running.*\nexit 2$/);
    await waitFor('a change', async () => (await call('PUT', '/v1/pools/added', { body: {} })).status < 300);
    const result = await run.result;
    console.log(result);
    expect(result).toMatch(/PASSED.*\nexit 0$/);
    expect(result.match(/is back in service/g)).toHaveLength(7);
    expect(result).not.toMatch(/.{101}/);
    expect(await readSetup()).toEqual(before);
    expect((await call('DELETE', '/v1/pools/added')).status).toBe(200);
  }

  /** Erases the disks of all nodes during a run. */
  async function expectLostWritesToFail(): Promise<void> {
    const run = chaos(...repeated('kill-backend'));
    await run.printed('kill backend');
    await freeze(() => run.docker('pause'));
    const each = (words: string[], ...args: string[]): Promise<unknown> =>
      Promise.all(NODES.map((id) => cluster.docker(words, id, ...args)));
    await each(['kill', '--signal', 'SIGSTOP']);
    await each(
      ['exec'],
      'find',
      DATA,
      '-mindepth',
      '1',
      '-maxdepth',
      '1',
      '-user',
      'node',
      '-exec',
      'rm',
      '-r',
      '{}',
      '+',
    );
    await each(['kill']);
    await each(['start']);
    await cluster.waitReady();
    await run.docker('unpause');
    expect(await run.result).toMatch(/FAILED: Acknowledged writes were lost.*\nexit 1$/);
  }

  async function expectFailedRequestsToFail(): Promise<void> {
    const run = chaos(...repeated('pause-follower'));
    await run.printed('pause follower');
    await Promise.all(BACKENDS.map((id) => cluster.docker(['kill'], id)));
    await Promise.all(BACKENDS.map((id) => cluster.docker(['start'], id)));
    expect(await run.result).toMatch(/FAILED: Requests failed.*\nexit 1$/s);
  }

  /** Restarts a node during its own fault, when its failed requests do not count. */
  async function expectCrashToFail(): Promise<void> {
    const run = chaos('pause-follower');
    await run.printed(' leads');
    await freeze(() => run.docker('pause'));
    await cluster.docker(['restart', '-t', '0'], /follower (n\d)/.exec(run.output())![1]!);
    await run.docker('unpause');
    expect(await run.result).toMatch(/FAILED: n\d crashed.*\nexit 1$/);
  }

  async function expectStoppedClusterToBeRefused(): Promise<void> {
    await cluster.docker(['network', 'disconnect', NETWORK], 'n2');
    const result = await chaos().result;
    expect(result).toContain(`n1 is exited. Run: docker start ${PROJECT}-n1`);
    expect(result).toContain(`docker network connect --alias n2 ${NETWORK} ${PROJECT}-n2`);
    expect(result).toMatch(/exit 2$/);
  }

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
    await waitForEqualDigests(cluster.nodes);
  }

  async function stopAllContainers(): Promise<void> {
    await cluster.compose('stop');
    const states = await cluster.compose('ps');
    expect(states).not.toMatch(/\bUp\b|running/);
  }

  it('passes the chaos command unless requests or writes are lost, and stays linearizable under combined faults', {
    timeout: SCENARIO_TIMEOUT_MS,
  }, async () => {
    await expectDashboardServed(cluster.nodes[0]!.call);
    await expectTokenRequired();
    await expectHealthChecksToPass();
    await expectCommandToFindItsNode();
    await expectNewVolumeWritable();
    await expectInterruptedRunToRestore();
    await expectCrashToFail();
    for (let round = 0; round < COMMAND_RUNS; round += 1) await expectCommandToPass(TEST_SEED + round);
    await expectLinearizableUnderCombinedFaults();
    await expectFailedRequestsToFail();
    await expectLostWritesToFail();
    await stopAllContainers();
    await expectStoppedClusterToBeRefused();
  });
});
