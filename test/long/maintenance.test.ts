/**
 * Upgrades a cluster that 0.3.0 has set up. Then runs the routine procedures in a seeded order under traffic, interrupts
 * them with kills, and restarts every node.
 */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { rounds, waitFor } from '@flotilla/shared/testing';
import { ManagedCluster, type ManagedNode } from '../harness/managed-cluster.ts';
import { FlotillaProcess, REPOSITORY } from '../harness/process.ts';
import { SeededRandom } from '../harness/random.ts';
import { hasRelease, releasedCode, RELEASES } from '../harness/released-code.ts';
import { SCENARIO_TIMEOUT_MS } from '../harness/scenario-timeout.ts';

const FILES = { key: ['key.txt'], secret: ['cluster-secret'], ca: ['ca.pem', 'ca-key.pem'], token: ['tokens'] };
const KILL_DELAY_MAX_MS = 80;

type Procedure = (cluster: ManagedCluster, random: SeededRandom) => Promise<void>;

const rotation =
  (kind: string, files: readonly string[]): Procedure =>
  async (cluster, random) => {
    const { nodes } = cluster;
    const before = files.map((name) => nodes[0].read(name).trim());
    const command = new FlotillaProcess(['rotate', kind], { FLOTILLA_DIR: random.pick(nodes).directory });
    const victims = random.chance(0.2) ? nodes : [random.pick(nodes)];
    command.start();
    await command.waitForOutput(random.pick(['replacing', '1/3', '2/3']));
    await sleep(random.integer(0, KILL_DELAY_MAX_MS));
    await Promise.all([command.end('SIGKILL'), ...victims.map((node) => cluster.kill(node))]);
    await Promise.all(victims.map((node) => cluster.revive(node)));
    await cluster.write('PUT', `/v1/secrets/during-${kind}`, { value: `${random.next()}` });
    await random.pick(nodes).must('rotate', kind);
    for (const [at, name] of files.entries()) {
      expect(new Set(nodes.map((node) => node.read(name))).size, name).toBe(1);
      expect(nodes[0].read(name), name).not.toContain(before[at]);
    }
  };

const replaceLostDisk: Procedure = async (cluster) => {
  const [first, second] = cluster.nodes;
  const hadJoined = /^join:/m.test(first.read('flotilla.yaml'));
  await cluster.kill(first);
  rmSync(first.file('data'), { recursive: true });
  if (!hadJoined) {
    first.process.start();
    expect(await first.process.waitForEnd()).toMatchObject({ code: 78 });
  }
  await waitFor('the removal', async () => [200, 404].includes((await second.call('DELETE', '/v1/members/n1')).status));
  await first.joinThrough(second);
  cluster.traffic.markUp(first.id);
};

const rotateKeyByHand: Procedure = async (cluster, random) => {
  const [edited, victim] = [random.pick(cluster.nodes), random.pick(cluster.nodes)];
  await edited.must('certs', 'key', edited.file('key.txt'), '--rotate');
  edited.process.signal('SIGHUP');
  await cluster.kill(victim);
  await cluster.revive(victim);
  await cluster.write('PUT', '/v1/secrets/during-edit', { value: `${random.next()}` });
  await cluster.waitHealthy();
  for (const node of cluster.nodes) node.write('key.txt', edited.read('key.txt'));
  await edited.must('certs', 'reseal');
  for (const node of cluster.nodes) node.write('key.txt', `${node.read('key.txt').split('\n')[0]}\n`);
};

async function restartWithCurrentCode({ nodes, traffic }: ManagedCluster, node: ManagedNode): Promise<void> {
  traffic.withdraw(node.id);
  await node.must('drain', node.id, '--wait', '--force', '--propagation', '1s');
  expect(await node.process.end()).toMatchObject({ code: 0 });
  await nodes.find((other) => other !== node)!.must('undrain', node.id);
  node.process.code = REPOSITORY;
  await node.start();
  traffic.restore(node.id);
}

const PROCEDURES: readonly Procedure[] = [
  ...Object.entries({ ...FILES, all: Object.values(FILES).flat() }).map(([kind, files]) => rotation(kind, files)),
  replaceLostDisk,
  rotateKeyByHand,
  (cluster, random) => restartWithCurrentCode(cluster, random.pick(cluster.nodes)),
];

it('keeps one cluster, every key and every request through interrupted maintenance', {
  timeout: SCENARIO_TIMEOUT_MS,
}, async ({ skip }) => {
  const { commit } = RELEASES['0.3.0'];
  skip(!hasRelease(commit), 'needs the Git history');
  await using cluster = await ManagedCluster.start(await releasedCode(commit));
  const { nodes, traffic } = cluster;
  const random = new SeededRandom();
  const revision = await cluster.write('PUT', '/v1/secrets/early', { value: 'only in the history' });
  await cluster.write('PUT', '/v1/secrets/early', { value: 'current' });
  for (const node of nodes.slice(0, 2)) {
    await restartWithCurrentCode(cluster, node);
    await cluster.waitHealthy();
  }
  expect((await nodes[0].run('rotate', 'key')).stderr).toContain('Finish the upgrade first');
  await restartWithCurrentCode(cluster, nodes[2]);
  await cluster.waitHealthy();
  const remaining = Array.from({ length: rounds(1, 4) }, () => PROCEDURES).flat();
  while (remaining.length > 0) {
    const [procedure] = remaining.splice(random.integer(0, remaining.length - 1), 1);
    await procedure!(cluster, random);
    await cluster.waitHealthy();
  }

  await Promise.all(nodes.map((node) => cluster.kill(node)));
  await Promise.all(nodes.map((node) => cluster.revive(node)));
  await cluster.waitHealthy();
  const last = await cluster.write('POST', '/v1/config/rollback', { revision });
  for (const node of nodes)
    expect((await node.call('GET', '/v1/secrets')).body).toMatchObject({ revision: last, items: [{ name: 'early' }] });
  const ok = { status: 'ok' };
  expect((await nodes[0].call('GET', '/v1/restart-check')).body.items).toMatchObject([ok, ok, ok]);
  const report = await traffic.stop();
  expect(report, report.errors.join('\n')).toMatchObject({ failed: 0, wrong: 0 });
  expect(Object.keys(report.okByTarget)).toHaveLength(3);
});
