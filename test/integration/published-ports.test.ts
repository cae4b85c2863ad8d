/** Tests `expose` on a node of which clients can reach only some ports, as in a container. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { CERTIFICATE_ONE, freePorts } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

const [web = 0, internal = 0, unused = 0, secure = 0, innerSecure = 0] = await freePorts(5);
let cluster: Cluster;
beforeAll(async () => {
  const listeners = Object.entries({ internal, web }).map(([name, port]) => ({
    name,
    port,
    protocol: 'http',
    routes: [],
  }));
  const certificates = [{ name: 'one', certPem: CERTIFICATE_ONE.certPem, keyPem: CERTIFICATE_ONE.keyPem }];
  const inner = { name: 'inner', port: innerSecure, protocol: 'https', tls: { certificates: ['one'] }, routes: [] };
  const document = { certificates, listeners: [...listeners, inner] };
  const settings = { portOffset: 0, publishedPorts: `8081:${web},8441:${secure}` };
  cluster = await Cluster.start({ nodes: 1, backends: 1, settings, document });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

/** Names a directory of its own, so that no mistake can reach a public CA. */
function expose(host: string, args: readonly string[] = [], port = cluster.backends[0]!.port) {
  const env = { FLOTILLA_SERVER: cluster.node('n1').api, FLOTILLA_ACME_DIRECTORY: `https://127.0.0.1:${unused}/` };
  return flotilla(['expose', host, '--to', `127.0.0.1:${port}`, ...args], { env });
}
const config = async (): Promise<unknown> => (await cluster.node('n1').call('GET', '/v1/config')).body;

it('uses the published listener, prints its port on the host, and changes nothing the second time', async () => {
  expect((await expose('app.test')).stdout).toContain('Serving http://app.test:8081/');
  expect((await expose('app.test')).stdout).toContain('no changes');
});

it.for([
  ['new.test', '--http-port', '8081'],
  ['new.test', '--http-port', '80'],
  ['new.test', '--acme', '--yes'],
  ['app.test', '--certificate', 'one', '--https-port', `${innerSecure}`],
])('refuses a listener that is not published and leaves nothing behind: %s %s %s', async ([host = '', ...args]) => {
  const before = await config();
  const { code, stderr } = await expose(host, args);
  expect([code, stderr]).toEqual([1, expect.stringContaining(`Published: ${web} (8081 on the host)`)]);
  expect(await config()).toEqual(before);
});

it('does not claim to serve a site on an unpublished listener, or without a working backend', async () => {
  expect((await expose('inner.test', ['--http-port', `${internal}`])).stdout).toMatch(/only containers reach it/);
  expect((await expose('dead.test', [], unused)).stdout).toContain('no backend of pool dead-test is up');
});

it('redirects to the port on which HTTPS is published', async () => {
  const { stdout } = await expose('127.0.0.1', ['--certificate', 'one', '--https-port', `${secure}`]);
  expect(stdout).toContain('https://127.0.0.1:8441/ is configured, but its certificate does not have that name');
  const { headers } = await fetch(`http://127.0.0.1:${web}/`, { redirect: 'manual' });
  expect(headers.get('location')).toBe('https://127.0.0.1:8441/');
});

it('refuses the host of an app, and names the commands that change it', async () => {
  const backends = [{ id: 'b1', address: `127.0.0.1:${cluster.backends[0]!.port}` }];
  const body = { app: 'shop', hosts: ['shop.test'], httpPort: web, backends };
  expect((await cluster.node('n1').call('PUT', '/v1/apps/shop', { body })).status).toBeLessThan(300);
  const before = await config();
  const { code, stderr } = await expose('shop.test', [], unused);
  expect([code, stderr]).toEqual([1, expect.stringMatching(/belongs to app shop.*get app shop > shop.yaml/s)]);
  expect(await config()).toEqual(before);
});
