/**
 * Adds what feature level 5 introduced to a cluster that runs `storedDocument`, and checks it with requests over TLS:
 * filters, secrets, a plug-in, a certificate from ACME and a route from Docker.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { createHash, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { expect } from 'vitest';
import { container, EngineServer, StubCa } from '@flotilla/controlplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import type { Cluster, ClusterNode } from './cluster.ts';
import { REPOSITORY } from './process.ts';
import type { TrafficTarget } from './traffic.ts';

export const HOST = 'shop.test';
const PASSWORD = 'open sesame';
const USERS = `alice:{SHA}${createHash('sha1').update(PASSWORD).digest('base64')}`;
export const POLL = { timeoutMs: 90_000, everyMs: 250 };

/** The port of the https listener `shop`. */
export const securePort = ({ webPort }: ClusterNode): number => webPort + 1;

export const secureTargetsOf = (nodes: readonly ClusterNode[]): TrafficTarget[] =>
  nodes.map((node) => ({ id: node.id, host: '127.0.0.1', port: securePort(node), isTls: true }));

export class Level5State {
  readonly #ca: StubCa;
  readonly #engine = new EngineServer();
  #pluginLog = '';

  private constructor(ca: StubCa) {
    this.#ca = ca;
  }

  static async start(): Promise<Level5State> {
    const state = new Level5State(await StubCa.start());
    await state.#engine.start();
    return state;
  }

  /** The settings that the nodes need. */
  get settings(): Record<string, string> {
    return { pluginDir: join(REPOSITORY, 'test/compatibility/plugins'), dockerSocket: this.#engine.socketPath };
  }

  async close(): Promise<void> {
    this.#ca.close();
    await this.#engine.dispose();
  }

  async populate(cluster: Cluster): Promise<void> {
    this.#pluginLog = join(cluster.directory, 'plugin.log');
    const { call } = await cluster.leader();
    const write = (method: string, path: string, body: object) =>
      waitFor(`${method} ${path}`, async () => {
        const response = await call(method, `/v1/${path}?wait=all`, { body });
        if (response.status !== 200) throw new Error(JSON.stringify(response.body));
        return true;
      });
    await write('PUT', 'secrets/users', { value: USERS });
    await write('PUT', 'secrets/token', { value: 'sealed' });
    await write('PUT', 'certificates/ca', { certPem: this.#ca.certPem });
    const acme = { domains: [HOST], directory: `${this.#ca.url}/directory`, ca: 'ca', challenge: 'http-01' };
    await write('PUT', 'certificates/issued', { acme });
    const config = { logFile: this.#pluginLog };
    const plugin = { type: 'plugin', name: 'every-hook', config, secrets: ['token'], pools: ['api'] };
    await write('PATCH', 'listeners/shop', {
      tls: { certificates: ['site', 'issued'] },
      filters: [
        { type: 'deny', when: { pathPrefix: '/denied' } },
        { type: 'rate-limit', requests: 100_000 },
      ],
      routes: [
        { match: { pathRegex: '^/plugin/(\\w+)$' }, pool: 'api', filters: [plugin] },
        { match: { pathPrefix: '/staff' }, pool: 'api', filters: [{ type: 'basic-auth', users: 'users' }] },
        { match: {}, pool: 'api' },
      ],
    });
    const [, port = ''] = ((await call('GET', '/v1/pools/api/backends/b1')).body.address as string).split(':');
    const labels = { path: '/container', listener: 'shop', port, health: 'none' };
    const NetworkSettings = { Networks: { front: { IPAddress: '127.0.0.1' } } };
    this.#engine.put(container(1, labels, { NetworkSettings }), 'start');
    for (const node of cluster.nodes)
      await waitFor('the certificate and the container', () => this.#expectProvided(node).then(() => true), POLL);
    await Promise.all(cluster.nodes.map((node) => this.expectServed(node)));
  }

  async expectServed(node: ClusterNode): Promise<void> {
    await this.#expectProvided(node);
    const authorization = `Basic ${btoa(`alice:${PASSWORD}`)}`;
    const responses = [send(node, '/denied'), send(node, '/staff'), send(node, '/staff', { authorization })];
    expect((await Promise.all(responses)).map(({ status }) => status)).toEqual([403, 401, 200]);
    await this.#expectPlugin(node);
  }

  /** Stops a node that has run the plug-in, and expects its `close` hook to be called. */
  async expectPluginClosed({ process }: ClusterNode): Promise<void> {
    const { pid } = process;
    await process.end('SIGTERM');
    expect(readFileSync(this.#pluginLog, 'utf8')).toContain(`closed ${pid}\n`);
  }

  async #expectProvided(node: ClusterNode): Promise<void> {
    const { fingerprint } = await send(node, '/');
    expect(this.#ca.orders.map(({ certPem }) => new X509Certificate(certPem).fingerprint)).toEqual([fingerprint]);
    const { body } = await node.call('GET', '/v1/explain?listener=shop&path=/container');
    expect(body, node.id).toMatchObject({ pools: [{ pool: 'app', candidates: [{ verdict: 'up' }] }] });
  }

  async #expectPlugin(node: ClusterNode): Promise<void> {
    const forwarded = await send(node, '/%70lugin/abc?q=1', { 'x-removed': 'yes' }, 'sent');
    const [json = '', suffix] = forwarded.body.split('\n');
    const echo = JSON.parse(json);
    expect([echo.path, echo.body.bytes, echo.headers['x-edited'], echo.headers['x-removed'], suffix]).toEqual([
      '/changed',
      4,
      'a, b',
      undefined,
      'transformed',
    ]);
    expect(JSON.parse(echo.headers['x-request'])).toEqual({
      client: ['POST', 'https', '127.0.0.1', HOST, `${HOST}:443`],
      port: [expect.any(Number)],
      target: ['/plugin/abc', 'q=1', '/%70lugin/abc?q=1'],
      captures: [expect.stringMatching(/lugin\/abc$/), 'abc'],
      location: ['shop', expect.stringMatching(/./)],
      headers: { combined: 'a, b', all: ['a', 'b'], fields: ['a', 'b'].map((value) => ['x-edited', value]) },
      body: 'sent',
      subrequest: { status: [200], type: 'application/json', path: '/subrequest', secret: 'sealed', bytes: 3 },
    });
    const id = echo.headers['x-request-id'];
    const common = { hasBody: true, isLater: true };
    const seen = { ...common, status: 200, source: 'backend', reason: [''], bodyBytes: json.length, id: [id] };
    expect(JSON.parse(String(forwarded.headers['x-response']))).toEqual(seen);
    await waitFor('onComplete', () => readFileSync(this.#pluginLog, 'utf8').includes(`completed ${id}\n`), POLL);

    const rejected = await send(node, '/plugin/abc?reject');
    expect(rejected).toMatchObject({ status: 418, body: 'replaced', headers: { 'x-local': 'yes' } });
    const local = { ...common, status: 403, source: 'local', reason: ['by-plugin'], bodyBytes: 2 };
    expect(JSON.parse(String(rejected.headers['x-response']))).toMatchObject(local);
    const isCounted = async () => /plugin:every-hook.*"seen"/.test((await node.call('GET', '/metrics')).body);
    await waitFor('the event of the plug-in', isCounted, POLL);
  }
}

/** Sends a GET request, or a POST request if there is a body, on a new connection. */
export async function send(node: ClusterNode, path: string, headers: object = {}, body?: string) {
  const outgoing = request({
    host: '127.0.0.1',
    port: securePort(node),
    servername: HOST,
    rejectUnauthorized: false,
    agent: false,
    method: body === undefined ? 'GET' : 'POST',
    path,
    headers: { host: `${HOST}:443`, ...headers },
  });
  const [incoming] = (await once(outgoing.end(body), 'response')) as [IncomingMessage];
  const { fingerprint } = (incoming.socket as TLSSocket).getPeerCertificate();
  return { status: incoming.statusCode, headers: incoming.headers, fingerprint, body: await text(incoming) };
}
