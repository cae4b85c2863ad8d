/**
 * Test projects: `unit` beside the sources, `repo` for the rules of the repository, `integration` for real processes,
 * `long` for faults and for more rounds of some tests, and `containers` for the compose cluster, which runs one file at a time.
 */
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';

/** Tests that use sockets and disks mostly wait, so more files run at once than there are cores. */
const UNIT_WORKERS = 2 * availableParallelism();
/** A cluster of processes keeps more than one core busy; where too many wait for their turn, nodes lose leases and leaders. */
const INTEGRATION_WORKERS = availableParallelism();

const UNIT_TIMEOUT_MS = 60_000;
const INTEGRATION_TIMEOUT_MS = 180_000;
const CONTAINERS_TIMEOUT_MS = 300_000;
const LONG_TIMEOUT_MS = 600_000;

const LINEARIZABILITY = 'test/linearizability/linearizability.test.ts';
/** Through Flotilla and through HAProxy. */
const STRANGERS_BESIDE_HAPROXY = 'test/strangers/{apache,apt,chromium-day,databases,php,python}.test.ts';
/** What `npm test` has no time for, and what is worth more rounds than it has: see `rounds` in `@flotilla/shared/testing`. */
const LONG = [
  'test/long/**/*.test.ts',
  LINEARIZABILITY,
  'packages/controlplane/src/state/properties.test.ts',
  'packages/raft/src/testing/chaos.test.ts',
  'packages/simulator/src/run/simulate.test.ts',
  STRANGERS_BESIDE_HAPROXY,
];

/** A failure is read from a summary long after its run: it has to say what the values were. */
const chaiConfig = { truncateThreshold: 600 };

export default defineConfig({
  test: {
    passWithNoTests: true,
    projects: [
      {
        test: {
          chaiConfig,
          name: 'unit',
          include: ['packages/*/src/**/*.test.ts', 'bench/**/*.test.ts'],
          maxWorkers: UNIT_WORKERS,
          // A new process for each file takes half as long again. So helpers clean up by `onTestFinished`: they are loaded only once.
          isolate: false,
          sequence: { groupOrder: 0 },
          testTimeout: UNIT_TIMEOUT_MS,
          hookTimeout: UNIT_TIMEOUT_MS,
        },
      },
      { test: { name: 'repo', include: ['test/repo/**/*.test.ts'], testTimeout: 60_000, sequence: { groupOrder: 1 } } },
      {
        test: {
          chaiConfig,
          name: 'integration',
          include: ['test/{fuzz,harness,integration,linearizability,strangers}/**/*.test.ts'],
          exclude: [LINEARIZABILITY, STRANGERS_BESIDE_HAPROXY],
          testTimeout: INTEGRATION_TIMEOUT_MS,
          hookTimeout: INTEGRATION_TIMEOUT_MS,
          maxWorkers: INTEGRATION_WORKERS,
          sequence: { groupOrder: 2 },
        },
      },
      {
        test: {
          chaiConfig,
          name: 'long',
          include: LONG,
          env: { FLOTILLA_TEST_LONG: '1' },
          maxWorkers: INTEGRATION_WORKERS,
          testTimeout: LONG_TIMEOUT_MS,
          hookTimeout: LONG_TIMEOUT_MS,
          sequence: { groupOrder: 3 },
        },
      },
      {
        test: {
          chaiConfig,
          name: 'containers',
          include: ['test/containers/**/*.test.ts'],
          testTimeout: CONTAINERS_TIMEOUT_MS,
          hookTimeout: CONTAINERS_TIMEOUT_MS,
          fileParallelism: false,
          sequence: { groupOrder: 4 },
        },
      },
    ],
  },
});
