/** Takes nodes from `init` and `join` through the phases of `rotate`, and checks each user of their credentials. */
import { readdirSync, statSync } from 'node:fs';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';
import { FlotillaProcess } from '../harness/process.ts';
import { useBundles } from './bundles.ts';

const FILES = ['key.txt', 'cluster-secret', 'ca.pem', 'ca-key.pem', 'tokens'];
const ARCHIVES = ['key.txt.archive', 'cluster-secret.archive'];

beforeAll(useBundles);

async function prepareNodes(): Promise<[ClusterNode, ClusterNode]> {
  const cluster = await Cluster.prepare({ setup: 'init', nodes: 2, backends: 0 });
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  return [cluster.node('n1'), cluster.node('n2')];
}

function begin(node: ClusterNode, ...args: string[]): FlotillaProcess {
  const command = new FlotillaProcess(args, { FLOTILLA_DIR: node.directory }, args[0]!);
  onTestFinished(async () => void (await command.end()));
  command.start();
  return command;
}

it('revokes the unused join token of init, and guides the edits of a token file that the command itself uses', async () => {
  const [node, other] = await prepareNodes();
  const [, address, token] = /join (\S+) --token (\S+)/.exec(await node.must('init', ...node.setupOptions))!;
  await node.start();
  const rotate = () => node.run('rotate', 'token', '--external');
  const fresh = `admin@cluster:${'5a'.repeat(32)}\n`;
  expect((await rotate()).stderr).toContain('before the old one');
  node.write('tokens', fresh + node.read('tokens'));
  expect((await rotate()).stderr).toContain('remove the old admin token');
  node.write('tokens', fresh);
  expect(await rotate()).toMatchObject({ code: 0 });

  await node.must('join-token');
  expect((await other.run('join', address!, '--token', token!, ...other.setupOptions)).stderr).toContain('was revoked');
});

it('rotates everything across a kill, while commands keep running, and gives the archives to a later node', async () => {
  const [first, second] = await prepareNodes();
  await first.must('init', ...first.setupOptions);
  await first.start();
  const original = { key: first.read('key.txt'), secret: first.read('cluster-secret').trim() };
  await first.must('rotate', 'all', '--yes');
  await second.joinThrough(first);
  await second.start();
  for (const name of ARCHIVES) expect(statSync(second.file(name)).mode).toBe(0o100600);
  await waitFor('two voters', async () => (await first.call('GET', '/v1/members')).body.items[1].voter);

  const waitForFile = 'console.log("locked"); setInterval(() => fs.existsSync(process.argv[1]) && process.exit(), 50)';
  const job = begin(first, 'lock', 'job', '--ttl', '5m', '--', process.execPath, '-e', waitForFile, first.file('end'));
  const watch = begin(first, 'watch', '--from', '0');
  await first.call('PUT', '/v1/pools/before', { body: { backends: [] } });
  await waitFor('both commands to connect', () => job.output.includes('locked') && watch.output.includes('before'));

  const loaded = async () => (await second.call('GET', '/v1/credentials')).body.loaded;
  const old = await loaded();
  await first.must('rotate', 'all', '--prepare');
  const distributed = await loaded();

  await second.process.end('SIGKILL');
  for (const name of [...FILES, ...ARCHIVES]) second.write(`${name}.0123abcd.new`, second.read(name));
  second.write('key.txt.new', 'a file of the operator');
  await second.start();
  // A caller with the old token cannot get beyond the switch.
  const { token } = second;
  await waitFor('the switch', async () => {
    const { id } = (await second.call('POST', '/v1/rotation', { body: { kind: 'all' } })).body;
    const { waiting } = (await second.call('POST', '/v1/rotation/steps', { body: { id }, token })).body;
    return waiting[0].message.includes('give the new admin token');
  });
  const switched = await loaded();
  await second.must('rotate', 'all', '--yes');
  const retired = await loaded();

  for (const kind of ['key', 'secret', 'ca', 'token']) {
    const [previous, next] = [old[kind].used[0], retired[kind].used[0]];
    expect([distributed[kind], switched[kind], retired[kind]], kind).toEqual([
      { accepted: [previous, next], used: [previous] },
      { accepted: [next, previous], used: [next] },
      { accepted: [next], used: [next] },
    ]);
  }
  for (const name of [...FILES, ...ARCHIVES]) expect(second.read(name), name).toBe(first.read(name));
  expect(second.read('key.txt.archive')).toContain(original.key);
  expect(second.read('cluster-secret.archive')).toContain(original.secret);
  expect(readdirSync(second.directory).filter((name) => name.endsWith('.new'))).toEqual(['key.txt.new']);

  await first.call('PUT', '/v1/pools/afterwards', { body: { backends: [] } });
  await waitFor('watch to print a later change', () => watch.output.includes('afterwards'));
  first.write('end', '');
  await waitFor('the job to end', () => !job.isRunning);
  expect((await first.call('GET', '/v1/leases')).body.items, job.output).toEqual([]);
});
