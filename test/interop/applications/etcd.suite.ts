/** Runs etcdctl against etcd. Both use Go's gRPC, which responds to data with pings. */
import { expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { has } from '../tools.ts';
import { Client, outputOf, serve, testScratch } from './programs.ts';
import { runScenario, type Session } from './scenario.ts';

const EVENTS_PER_STEP = 50;

it('keeps a watch and a lease of etcdctl through a change, a drain and the age limit', async ({ skip }) => {
  skip(!has('etcd') || !has('etcdctl'), 'needs etcd and etcdctl');
  const [port = 0, serverPort = 0, peerPort = 0] = await freePorts(3);
  const backend = `127.0.0.1:${serverPort}`;
  const settings = [
    `--data-dir=${testScratch().directory}`,
    `--listen-client-urls=http://${backend}`,
    `--advertise-client-urls=http://${backend}`,
    `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
    '--unsafe-no-fsync',
  ];
  await serve('etcd', settings, serverPort);
  /** Bypasses the proxy and returns the revision. A process for each event would be too slow for a busy watch. */
  const putDirectly = async (value: string): Promise<string> => {
    const body = JSON.stringify({ key: btoa('key'), value: btoa(value) });
    const response = await fetch(`http://${backend}/v3/kv/put`, { method: 'POST', body });
    return ((await response.json()) as { header: { revision: string } }).header.revision;
  };
  await waitFor('etcd to accept writes', () => putDirectly('ready'));

  const open = async (caFile: string): Promise<Session> => {
    const options = [`--endpoints=https://localhost:${port}`, `--cacert=${caFile}`];
    options.push('--dial-timeout=60s', '--command-timeout=60s', '--keepalive-timeout=60s');
    const etcdctl = (...args: string[]): Promise<string> => outputOf('etcdctl', [...options, ...args]);
    const [, lease = ''] = (await etcdctl('lease', 'grant', '60')).split(' ');
    const keepAlive = Client.start('etcdctl', [...options, 'lease', 'keep-alive', lease]);
    const watch = Client.start('etcdctl', [...options, 'watch', 'key', `--rev=${await putDirectly('first')}`]);
    await Promise.all([keepAlive.waitForOutput('keepalived'), watch.waitForOutput('first')]);
    const values = ['first'];
    return {
      async step(id) {
        const burst = Array.from({ length: EVENTS_PER_STEP }, (_, index) => `${index}-of-${id}`);
        for (const value of burst) await putDirectly(value);
        await etcdctl('put', 'key', id, `--lease=${lease}`);
        values.push(...burst, id);
        await watch.waitForOutput(`\n${id}\n`);
      },
      async close() {
        expect(watch.output).toBe(values.map((value) => `PUT\nkey\n${value}\n`).join(''));
        await keepAlive.interrupt();
        await etcdctl('lease', 'revoke', lease);
        await watch.waitForOutput('DELETE\nkey\n');
        await watch.interrupt();
      },
    };
  };
  await runScenario({ front: { port }, backend, upstream: { protocol: 'h2c' }, connectionsCount: 2, open });
});
