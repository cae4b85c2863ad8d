/**
 * Starts the slowest test files first, so that a run does not end with one worker busy and the others idle. vitest
 * would learn the order from an earlier run, but a fresh clone has none. scripts/test.mjs prints the slowest files of
 * each run.
 */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** The slowest files of each group of projects. */
const SLOWEST = [
  'test/integration/upgrade.test.ts',
  'test/long/upgrade-steering.test.ts',
  'test/long/kubernetes.test.ts',
  'test/long/isolation.test.ts',
  'test/interop/web-servers.test.ts',
  'test/interop/clients.test.ts',
  'test/long/kernel-engine.test.ts',
  'test/integration/external-store.test.ts',
  'test/integration/membership.test.ts',
  'test/integration/cli.test.ts',
  'test/integration/dashboard/editor.test.ts',
  'test/integration/production.test.ts',
  'test/long/steering.test.ts',
  'test/interop/database-servers.test.ts',
  'test/long/kubernetes-address.test.ts',
  'test/integration/dashboard/nodes.test.ts',
  'test/long/divergence.test.ts',
  'test/long/anycast.test.ts',
  'test/long/pacemaker.test.ts',
  'packages/controlplane/src/features/membership/healing.test.ts',
  'test/long/database-steering.test.ts',
  'test/interop/dns-server.test.ts',
  'test/integration/node-tls.test.ts',
  'test/long/failing-disk.test.ts',
  'test/integration/diagnostics.test.ts',
  'test/long/operations.test.ts',
  'test/integration/sessions.test.ts',
  'test/long/charts.test.ts',
  'test/long/no-quorum.test.ts',
  'test/integration/formation.test.ts',
  'test/integration/first-site.test.ts',
  'test/integration/lock.test.ts',
  'packages/controlplane/src/control.test.ts',
  'test/long/rolling-restart.test.ts',
  'test/smoke/cluster.test.ts',
  'packages/simulator/src/run/simulate.test.ts',
  'test/repo/exports.test.ts',
];

function rankOf({ moduleId }: TestSpecification): number {
  const index = SLOWEST.findIndex((path) => moduleId.endsWith(path));
  return index === -1 ? SLOWEST.length : index;
}

export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).toSorted((a, b) => rankOf(a) - rankOf(b));
  }
}
