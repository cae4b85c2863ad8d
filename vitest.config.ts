/**
 * Defines the test projects that CONTRIBUTING.md describes. All of them share one random seed and the reporter that
 * fails a run on hidden problems.
 */
import { randomInt } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { defineConfig, type Plugin, type TestProjectInlineConfiguration } from 'vitest/config';
import { Gate } from './test/runner/gate.ts';
import { SlowestFirst } from './test/runner/slowest-first.ts';

/** Most tests wait for sockets, disks and timers, so more files run at once than there are cores. */
const WORKERS = Math.min(2 * availableParallelism(), 8);

/** Groups of projects, in the order in which they run. The projects of a group share their workers. */
const [FAST_GROUP, PROCESS_GROUP, EXCLUSIVE_GROUP, CONTAINER_GROUP] = [0, 1, 2, 3];

const UNIT_TIMEOUT_MS = 60_000;
const PROCESS_TIMEOUT_MS = 300_000;
const RELEASE_TIMEOUT_MS = 1_800_000;

/** Tests beside the sources that start databases, processes or many clusters, and mostly wait for them. */
const COMPONENT_TESTS = [
  'packages/controlplane/src/{control,node/startup,features/membership/healing}.test.ts',
  'packages/dataplane/src/{wire/isolation,wire/native-faults,thread/thousand-changes}.test.ts',
  'packages/steering/src/*.test.ts',
  'packages/store/src/{etcd/etcd,dynamodb/faults}.test.ts',
  'packages/store/src/log/{bootstrap,databases,faults,leader-election,log,restored}.test.ts',
];

/**
 * Tests that run alone. The daemons and tools of three Pacemaker machines need most of two cores, and a node that is starved of
 * CPU time drops its virtual addresses.
 */
const EXCLUSIVE_TESTS = ['test/long/pacemaker-cluster.test.ts'];

/** Slow tests that do not fit into the 25 minutes of `.ci/run`. A release run includes them. */
const EXTENDED_TESTS = [
  'test/interop/web-servers.test.ts',
  'test/long/{certificate-at-rest,charts,database-steering,isolation,kernel-gateway,moved-nodes,pacemaker,witness}.test.ts',
];

const IS_RELEASE = process.env['FLOTILLA_TEST_RELEASE'] === '1';

/**
 * The tests of the data plane that also run with the other I/O implementations, because they depend on how sockets are
 * read and written. A release run repeats all tests. Files that use `describeEachIo` need no repetition.
 */
const IO_TESTS_OF_BOTH = [
  'downstream/closing',
  'listeners/{https-passthrough,stream-tls,tls-challenge}',
  'request/{keep-alive-race,streaming}',
  'wire/isolation',
];
const IO_TESTS = { epoll: IO_TESTS_OF_BOTH, node: [...IO_TESTS_OF_BOTH, 'upstream/early-responses'] };

const seed = (process.env['FLOTILLA_TEST_SEED'] ||= String(randomInt(2 ** 31)));
if (!/^\d{1,10}$/.test(seed))
  throw new Error(`FLOTILLA_TEST_SEED must be an integer of up to 10 digits, not "${seed}"`);

/** Installs the reporter from a plugin, because `--reporter` would replace one that is listed in the configuration. */
const gate: Plugin = {
  name: 'flotilla:gate',
  configureVitest({ vitest }) {
    const { reporters } = vitest.config;
    if (!reporters.some((reporter) => reporter instanceof Gate)) reporters.push(new Gate(vitest, seed));
  },
};

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

function project(
  name: string,
  groupOrder: number,
  timeoutMs: number,
  options: Options,
): TestProjectInlineConfiguration {
  const timeout = IS_RELEASE ? RELEASE_TIMEOUT_MS : timeoutMs;
  return {
    plugins: [gate],
    test: {
      name,
      setupFiles: ['test/runner/setup.ts', ...(groupOrder === PROCESS_GROUP ? ['test/runner/setup-processes.ts'] : [])],
      // Node.js loads the code itself, as in production. That is also faster than vite's transform.
      experimental: { viteModuleRunner: false, nodeLoader: false },
      // Failures are often read in a summary, so assertion messages must include the values.
      chaiConfig: { truncateThreshold: 600 },
      // A new process per file would load and compile the same modules hundreds of times. Helpers therefore cannot
      // register hooks when they are imported, and must clean up with `onTestFinished`.
      isolate: false,
      sequence: { groupOrder },
      maxWorkers: WORKERS,
      testTimeout: timeout,
      hookTimeout: timeout,
      ...options,
    },
  };
}

export default defineConfig({
  test: {
    sequence: { sequencer: SlowestFirst },
    projects: [
      project('unit', FAST_GROUP, UNIT_TIMEOUT_MS, {
        include: ['packages/*/src/**/*.test.ts'],
        exclude: COMPONENT_TESTS,
      }),
      project('repo', FAST_GROUP, UNIT_TIMEOUT_MS, { include: ['test/{repo,runner}/**/*.test.ts'] }),
      project('smoke', FAST_GROUP, PROCESS_TIMEOUT_MS, { include: ['test/smoke/**/*.test.ts'] }),
      project('component', PROCESS_GROUP, PROCESS_TIMEOUT_MS, { include: COMPONENT_TESTS }),
      ...Object.entries(IO_TESTS).map(([io, files]) =>
        project(`io-${io}`, PROCESS_GROUP, UNIT_TIMEOUT_MS, {
          include: (IS_RELEASE ? ['**/*'] : files).map((file) => `packages/dataplane/src/${file}.test.ts`),
          env: { FLOTILLA_TEST_IO: io },
        }),
      ),
      project('integration', PROCESS_GROUP, PROCESS_TIMEOUT_MS, {
        include: ['test/{fuzz,harness,integration,interop}/**/*.test.ts'],
        exclude: EXTENDED_TESTS,
      }),
      project('long', PROCESS_GROUP, PROCESS_TIMEOUT_MS, {
        include: ['test/{linearizability,long}/**/*.test.ts'],
        exclude: [...EXTENDED_TESTS, ...EXCLUSIVE_TESTS],
      }),
      project('extended', PROCESS_GROUP, PROCESS_TIMEOUT_MS, { include: EXTENDED_TESTS }),
      project('exclusive', EXCLUSIVE_GROUP, PROCESS_TIMEOUT_MS, { include: EXCLUSIVE_TESTS, maxWorkers: 1 }),
      project('containers', CONTAINER_GROUP, PROCESS_TIMEOUT_MS, {
        include: ['test/containers/**/*.test.ts'],
        maxWorkers: 1,
      }),
      project('packaging', CONTAINER_GROUP, PROCESS_TIMEOUT_MS, {
        include: ['test/packaging/**/*.test.ts'],
        maxWorkers: 2,
      }),
    ],
  },
});
