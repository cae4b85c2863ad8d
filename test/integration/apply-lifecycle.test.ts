/** Follows one `apply --merge` pipeline through the events in the life of its cluster. */
import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { flotilla, REPOSITORY } from '../harness/process.ts';
import { hasRelease, PREVIOUS_RELEASE, releasedCode } from '../harness/released-code.ts';
import { waitFor } from '@flotilla/shared/testing';

const { commit } = PREVIOUS_RELEASE;

function envOf(_id: string, directory: string) {
  const keyFile = join(directory, 'key');
  writeFileSync(keyFile, `${Buffer.alloc(32, 7).toString('base64')}\n`, { mode: 0o600 });
  return { FLOTILLA_KEY_FILE: keyFile };
}

const pool = (name: string, weight: number) => ({
  name,
  health: { protocol: 'none' },
  backends: [{ id: 'b1', address: '127.0.0.1:9', weight }],
});

it.runIf(hasRelease(commit))('reverts commits across an upgrade, a key rotation and a restore', async () => {
  const document = { pools: [pool('ours', 1), pool('theirs', 1)] };
  await using cluster = await Cluster.prepare({ nodes: 1, backends: 0, document, envOf });
  const { directory } = cluster;
  const node = cluster.node('n1');
  const file = join(directory, 'deployed.yaml');
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', ...args], {
      cwd: directory,
      stdio: 'pipe',
    });
  const run = async (args: string[], options = {}) => {
    const result = await flotilla(args, { env: { FLOTILLA_SERVER: node.api }, ...options });
    expect(result.code, result.stderr).toBe(0);
    return result;
  };
  const start = async (code: string) => {
    node.process.code = code;
    node.process.start();
    await waitFor('the configuration', async () => (await node.call('GET', '/v1/pools/ours')).status === 200, {
      timeoutMs: 60_000,
    });
  };
  const weightOf = async (name: string) => (await node.call('GET', `/v1/pools/${name}`)).body.backends[0].weight;
  const released = await releasedCode(commit);
  await start(released);
  const [comment] = (await run(['get', 'config'], { code: released })).stdout.split('\n');
  const deploy = async (weight: number, rest = {}, options = {}) => {
    writeFileSync(file, `${comment}\n${JSON.stringify({ pools: [pool('ours', weight), pool('theirs', 1)], ...rest })}`);
    git('add', file);
    git('commit', '-m', 'Change a weight');
    const { stderr } = await run(['apply', '--yes', '--merge', '--wait', 'commit', file], options);
    expect([await weightOf('ours'), await weightOf('theirs')]).toEqual([weight, 7]);
    return stderr;
  };
  git('init');
  await node.call('PATCH', '/v1/pools/theirs/backends/b1', { body: { weight: 7 } });
  await deploy(2, {}, { code: released });
  await deploy(1, {}, { code: released });

  await node.process.end();
  await start(REPOSITORY);
  // The padding makes this a large document, which takes its own way into the log.
  const padding = Array.from({ length: 10 }, (_, at) => ({ name: `padding${at}`, value: 'x'.repeat(30_000) }));
  const secrets = [{ name: 'shared', value: 'ours' }, ...padding];
  await deploy(2, {}, { code: released });
  await deploy(1);
  await deploy(2, { secrets });
  await node.call('PUT', '/v1/secrets/shared', { body: { value: 'theirs' } });
  await run(['rotate', 'key']);

  const [backup, data] = [join(directory, 'backup.json'), join(directory, 'n1')];
  const { inputs } = (await node.call('GET', '/v1/config/inputs')).body;
  expect(inputs).toHaveLength(5);
  await run(['backup', '--secrets', backup]);
  await node.process.end();
  rmSync(data, { recursive: true });
  await run(['restore', backup, '--data-dir', data]);
  await start(REPOSITORY);
  expect((await node.call('GET', '/v1/config/inputs')).body.inputs).toEqual(inputs);
  expect(await deploy(1, { secrets })).toContain('secrets.shared');
});
