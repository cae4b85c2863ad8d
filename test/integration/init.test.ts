/** Tests a node from `flotilla init` that loses its data, or whose clock was wrong when it was set up. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { runInThread } from '@flotilla/cli/testing';
import { CERTIFICATE_ONE, freePorts, skipUnlessRuns, waitFor } from '@flotilla/shared/testing';
import { TEST_SETTINGS } from '../harness/cluster.ts';
import { clockVariables } from '../harness/machine-faults.ts';
import { flotilla, FlotillaProcess } from '../harness/process.ts';

const WRONG_TIMES = ['+8h', '@1971-01-01 00:00:00'];

let directory = '';
let init: string[] = [];
let node: FlotillaProcess;
const file = (name: string): string => join(directory, name);

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'flotilla-init-'));
  const [api, raft] = await freePorts(2);
  init = ['init', '--node-id', 'n1', '--advertise', '127.0.0.1', '--api-port', `${api}`, '--raft-port', `${raft}`];
  const env = { ...TEST_SETTINGS, FLOTILLA_PROXY_THREADS: '1' };
  node = new FlotillaProcess(['node', '--config', file('flotilla.yaml'), '--stop-on-stdin-close'], env);
  return async () => {
    await node.end('SIGKILL');
    // The process that writes a backup can outlive a killed node, and create its directory during the removal.
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  };
});

async function run(args: readonly string[], expectedCode = 0, within: string[] = []): Promise<string> {
  const env = { FLOTILLA_DIR: directory, FAKETIME_DONT_FAKE_MONOTONIC: '1' };
  const needsProcess = within.length > 0 || args[0] === 'restore';
  const { code, stdout, stderr } = await (needsProcess ? flotilla(args, { env, within }) : runInThread({ args, env }));
  expect(code, stdout + stderr).toBe(expectedCode);
  return stdout + stderr;
}

async function start(): Promise<void> {
  const from = node.output.length;
  node.start();
  await waitFor('the node', () => node.output.includes('member of the cluster', from), { timeoutMs: 60_000 });
}

it('creates no second cluster after the data is lost, and restores a backup with the printed steps', async () => {
  await run(init);
  await start();
  writeFileSync(file('site.pem'), `${CERTIFICATE_ONE.certPem}\n${CERTIFICATE_ONE.keyPem}`);
  await run(['certs', 'put', 'site', file('site.pem')]);
  await run(['backup', file('backup.json'), '--secrets']);
  await node.end('SIGKILL');
  // Only the store is removed, so that a mark that was left behind would be noticed.
  rmSync(file('data/raft'), { recursive: true });
  node.start();
  await node.waitForOutput('does not create a second cluster');
  expect((await node.waitForEnd()).code).toBe(78);
  expect(await run(['doctor'], 1)).toMatch(/has no data\n.*members remove n1/);

  const [, keyId] = /Key-Id: (\w{8})/.exec(readFileSync(file('backup.json'), 'utf8'))!;
  const key = readFileSync(file('key.txt'));
  writeFileSync(file('key.txt'), 'ab'.repeat(32));
  const wrongKey = `wrong key: the backup needs ${keyId}`;
  expect(await run(['restore', file('backup.json')], 78)).toContain(wrongKey);
  // On a new machine, there is only the key.
  mkdirSync(file('new'));
  renameSync(file('key.txt'), file('new/key.txt'));
  const restore = ['restore', file('backup.json'), '--data-dir', file('new/data')];
  expect((await flotilla(restore, { env: { FLOTILLA_DIR: file('new') } })).stderr).toContain(wrongKey);
  writeFileSync(file('key.txt'), key, { mode: 0o600 });
  rmSync(file('data'), { recursive: true });
  const printed = await run(['restore', file('backup.json')]);
  expect(printed).toContain(`need the encryption key ${keyId}.`);
  expect(printed).toMatch(/node --config .*flotilla\.yaml\n.*join-token/);
  await start();
  expect(await run(['certs', 'list'])).toContain('site');
});

it('joins past a dead address, waits for a name that is in use, and stops at a revoked token', async () => {
  await run(init);
  await start();
  const { member, token } = JSON.parse(await run(['join-token', '--ttl', '365d', '--output', 'json']));
  const [dead, api, raft] = await freePorts(3);
  const own = `--dir ${file('new')} --advertise 127.0.0.1 --api-port ${api} --raft-port ${raft}`;
  const command = `join 127.0.0.1:${dead},${member} --token ${token} ${own} --wait 10m --node-id`.split(' ');
  expect(await run([...command, 'n2'])).toMatch(/cannot connect.*\nset up n2/);
  const waiting = new FlotillaProcess([...command, 'n1'], {});
  waiting.start();
  await waiting.waitForOutput('already has a node named n1');
  await run(['join-token', '--revoke']);
  await waiting.waitForOutput('the join token was revoked');
  expect((await waiting.waitForEnd()).code).toBe(1);
});

it('prepares the data directory that the environment names, as in the image', async () => {
  await flotilla(init, { env: { FLOTILLA_DIR: directory, FLOTILLA_DATA_DIR: file('volume') } });
  expect(readFileSync(file('flotilla.yaml'), 'utf8')).toContain(`dataDir: ${file('volume')}\n`);
});

it.for(WRONG_TIMES)('works after init ran with the clock at %s', async (time, context) => {
  const clock = clockVariables(time) ?? context.skip('needs libfaketime');
  await run(init, 0, ['env', ...clock]);
  await start();
  await run(['join-token']);
});

it.for(WRONG_TIMES)('leads to the repair of a CA that is valid from %s', async (time, context) => {
  const clock = clockVariables(time) ?? context.skip('needs libfaketime');
  skipUnlessRuns(context, 'openssl', ['openssl', 'version']);
  await run(init);
  const sign = ['openssl', 'x509', '-in', file('ca.pem'), '-signkey', file('ca-key.pem'), '-days', '7300'];
  const misdated = execFileSync('env', [...clock, ...sign], { encoding: 'utf8', stdio: 'pipe' });
  writeFileSync(file('ca.pem'), `${CERTIFICATE_ONE.certPem}\n${misdated}`);
  await start();
  expect(await run(['status', '--retry-for', '0'], 69)).toContain('flotilla doctor');
  expect(await run(['doctor'], 1)).toContain('init --repair-ca');
  expect(await run(init, 78)).toContain('init --repair-ca');
  await run(['init', '--repair-ca']);
  expect(readFileSync(file('ca.pem'), 'utf8').match(/BEGIN/g)).toHaveLength(2);
  node.signal('SIGHUP');
  await node.waitForOutput('certificates were reloaded');
  await run(['join-token']);
});

it('opens no debugger on SIGUSR1, which log rotation scripts send', async () => {
  await run(init);
  await start();
  node.signal('SIGUSR1');
  await run(['join-token']);
  expect(node.output).not.toMatch(/Debugger listening|Starting inspector/);
});
