/** The `chaos` service of docker-compose.yml: tests the running cluster, restores it, and exits with a verdict. */
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { FatalError, waitFor } from '@flotilla/shared/testing';
import { SeededRandom } from '../../harness/random.ts';
import { BACKENDS, Cluster, NAME, NODES, WAIT } from './cluster.ts';
import { print } from './output.ts';
import { findContainers } from './project.ts';
import type { Container } from './project.ts';
import { Failure, FAULTS, Scenario } from './scenario.ts';
import type { FaultName } from './scenario.ts';

const EXIT = { passed: 0, failed: 1, noVerdict: 2, usage: 64 };
const USAGE = `Usage: docker compose run --rm chaos [--seed N] [FAULT...]
Injects the given faults, or else each of these once, in an order that depends on the seed:
  ${Object.keys(FAULTS).join('\n  ')}`;

function exit(code: number, message: string): never {
  print(message);
  process.exit(code);
}

function readArguments(): { seed: number; faults: FaultName[] } {
  try {
    const options = { seed: { type: 'string' }, help: { type: 'boolean', short: 'h' } } as const;
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    if (values.help === true) exit(0, USAGE);
    if (!/^\d{1,10}$/.test(values.seed ?? '0')) throw new Error('The seed must be a whole number of up to 10 digits.');
    for (const name of positionals) if (!Object.hasOwn(FAULTS, name)) throw new Error(`Unknown fault "${name}".`);
    return { seed: Number(values.seed ?? randomInt(1_000_000)), faults: positionals as FaultName[] };
  } catch (error) {
    return exit(EXIT.usage, `${(error as Error).message}\n${USAGE}`);
  }
}

async function cleanUp(cluster: Cluster, containers: readonly Container[]): Promise<void> {
  await cluster.uninstall();
  const checks = (): Promise<unknown>[] => [
    ...containers.map((container) => container.expectAsFound()),
    ...cluster.nodes.map((node) => node.get('/ready')),
  ];
  await waitFor('the containers to recover', () => Promise.all(checks()), WAIT);
  print(`cleanup   ${NAME} is removed; containers, aliases and published ports are as before`);
}

const { seed, faults } = readArguments();
const random = new SeededRandom(seed);
if (faults.length === 0)
  for (const name of Object.keys(FAULTS)) faults.splice(random.integer(0, faults.length), 0, name as FaultName);

const interrupt = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    print('Stopping: please wait until the cluster is restored.');
    interrupt.abort(new FatalError('The test was interrupted.'));
  });
}

const refuse = (error: Error): never => exit(EXIT.noVerdict, `NO VERDICT: The test did not start.\n${error.message}`);
const containers = await findContainers([...NODES, ...BACKENDS]).catch(refuse);
const cluster = new Cluster(containers);
await cluster.expectHealthy(interrupt.signal).catch(refuse);

print(`Chaos test with --seed ${seed}, on the temporary listener and pool ${NAME}`);
const errors: Error[] = [];
try {
  const port = await cluster.install(interrupt.signal);
  await new Scenario(cluster, port, interrupt.signal).run(faults, random);
} catch (error) {
  errors.push(error as Error);
}
await cleanUp(cluster, containers).catch((error: Error) => {
  errors.push(new Error(`The cluster is not restored: ${error.message}\nRun the test again to see what to repair.`));
});

const reasons = errors.map(({ message }) => message).join('\n');
if (errors[0] instanceof Failure) exit(EXIT.failed, `FAILED: ${reasons}`);
if (errors.length > 0) exit(EXIT.noVerdict, `NO VERDICT: ${reasons}`);
exit(EXIT.passed, 'PASSED: Nodes without a fault served every request, and no acknowledged write was lost.');
