/**
 * Runs kubectl through an `https` listener in front of the API server. The scenario has nodes of its own outside the
 * cluster, so its drain does not affect the other suites.
 */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Client } from '../../interop/applications/programs.ts';
import { runScenario, type Session } from '../../interop/applications/scenario.ts';
import { deployApplication } from '../harness/application.ts';
import { API_URL } from '../harness/layout.ts';
import { sharedCluster } from './fixture.ts';

const FRONT_PORT = 16_443;
const FORWARDED_PORT = 16_080;

/** Returns and logs all that it receives. */
const ECHO_SERVER = `
net.createServer((socket) => socket.on('error', () => {}).on('data', (data) => process.stdout.write(data)).pipe(socket))
  .listen(process.env.PORT);
process.on('SIGTERM', () => process.exit());`;

/** The machines' network has no route to the outside, so Unix sockets connect it to the nodes in both directions. */
const BRIDGE = `
const relay = (...target) => net.createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
  const server = new net.Socket({ allowHalfOpen: true, noDelay: true }).connect(...target);
  client.on('error', () => server.destroy()).pipe(server).on('error', () => client.destroy()).pipe(client);
});
const [, frontPath, apiPath] = process.argv;
const api = new URL('${API_URL}');
relay(Number(api.port), api.hostname).listen(apiPath, () =>
  relay(frontPath).listen(${FRONT_PORT}, '127.0.0.1', () => console.log('ready')));`;

it('keeps kubectl exec, logs and port-forward through a change, a drain and the age limit', async (context) => {
  const { cluster } = await sharedCluster(context);
  const target = 'deployment/kubectl-echo';
  context.onTestFinished(async () => void (await cluster.kubectl('delete', target, '--wait=false')));
  await deployApplication(cluster, { name: 'kubectl-echo', replicas: 1, script: ECHO_SERVER });
  const start = (...command: string[]): Client => new Client(cluster.spawn(command));
  const [frontPath, apiPath] = [join(cluster.directory, 'front.sock'), join(cluster.directory, 'api.sock')];
  await start(process.execPath, '-e', BRIDGE, frontPath, apiPath).waitForOutput('ready');
  let logged = '';

  const open = async (caFile: string): Promise<Session> => {
    const kubectl = ['kubectl', `--server=https://localhost:${FRONT_PORT}`, `--certificate-authority=${caFile}`];
    const exec = start(...kubectl, 'exec', '--stdin', target, '--', 'cat');
    const logs = start(...kubectl, 'logs', '--follow', target);
    const forward = start(...kubectl, 'port-forward', '--address=127.0.0.1', target, `${FORWARDED_PORT}:80`);
    await forward.waitForOutput('Forwarding from');
    const forwarded = start('busybox', 'nc', '127.0.0.1', String(FORWARDED_PORT));
    const useStreams = async (line: string): Promise<void> => {
      logged += `${line}\n`;
      await Promise.all([exec.echo(line), forwarded.echo(line), logs.waitForOutput(logged)]);
    };
    await useStreams('first');
    return {
      async step(id) {
        await useStreams(id);
        expect(await cluster.run([...kubectl, 'exec', target, '--', 'echo', id])).toBe(id);
      },
      async close() {
        await Promise.all([exec.finish(), forwarded.finish(), logs.interrupt()]);
        await forward.interrupt();
      },
    };
  };
  await runScenario({
    front: { path: frontPath },
    backend: `unix:${apiPath}`,
    upstream: { tls: { verify: false, serverName: 'kubernetes' } },
    nodeSettings: { socketDirs: [cluster.directory] },
    connectionsCount: 3,
    open,
  });
});
