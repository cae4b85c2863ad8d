/**
 * Runs Pebble, the ACME test server of Let's Encrypt. A proxy in front of it records requests and can withhold a
 * response. Its validation traffic is spread over the nodes, as by a virtual address.
 */
import { spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpsServer, request as httpsRequest } from 'node:https';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { sendRequest } from '@flotilla/shared/runtime';
import { freePorts, waitFor } from '@flotilla/shared/testing';

const HOST = '127.0.0.1';

export class Pebble {
  /** The paths of all requests that Pebble has accepted. */
  readonly accepted: string[] = [];
  /** The HTTP ports of the nodes that get validation traffic. HTTPS and DNS use the next two ports. */
  targets: readonly number[] = [];
  targetHost = HOST;
  /** The address of the nodes that get DNS queries. */
  dnsHost = HOST;
  /** The port of a DNS server that gets the queries instead of the nodes. */
  dnsPort: number | null = null;
  directory = '';
  /** Verifies the server of the directory. */
  caPem = '';
  /** Verifies issued certificates. */
  rootPem = '';
  readonly #resources = new DisposableStack();
  #held: { readonly prefix: string; readonly onHeld: () => void } | null = null;
  #turn = 0;

  /** `eabKeys` has the HMAC keys of external accounts by key ID, and `settings` are environment variables. */
  async start(
    eabKeys: Readonly<Record<string, string>>,
    settings: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const [port = 0, management = 0, front = 0, httpPort = 0, tlsPort = 0, dnsPort = 0] = await freePorts(6);
    const authority = await TestAuthority.create(`Pebble ${front}`);
    const { certPem: cert, keyPem: key } = await authority.issue('localhost');
    this.caPem = authority.certPem;
    this.directory = `https://localhost:${front}/dir`;
    const folder = mkdtempSync(join(tmpdir(), 'flotilla-pebble-'));
    this.#resources.defer(() => rmSync(folder, { recursive: true, force: true }));
    const file = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text);
      return join(folder, name);
    };
    const pebble = {
      listenAddress: `${HOST}:${port}`,
      managementListenAddress: `${HOST}:${management}`,
      certificate: file('cert.pem', cert),
      privateKey: file('key.pem', key),
      httpPort,
      tlsPort,
      externalAccountMACKeys: eabKeys,
    };
    const args = ['-config', file('pebble.json', JSON.stringify({ pebble })), '-dnsserver', `${HOST}:${dnsPort}`];
    const env = { ...process.env, PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0', ...settings };
    const child = spawn('pebble', args, { env, stdio: 'ignore' });
    this.#resources.defer(() => child.kill('SIGKILL'));
    await once(child, 'spawn');
    this.#forwardTcp(httpPort, 0);
    this.#forwardTcp(tlsPort, 1);
    this.#forwardDns(dnsPort);
    this.#proxy({ cert, key }, front, port);
    const get = (url: string) => sendRequest(url, { method: 'GET', agent: false, tls: { ca: this.caPem } });
    await waitFor('Pebble', () => get(`https://localhost:${port}/dir`));
    this.rootPem = (await waitFor('its root', () => get(`https://localhost:${management}/roots/0`))).text;
  }

  close(): void {
    this.#resources.dispose();
  }

  /** Resolves when Pebble has accepted a request whose path starts with `prefix`. Its response is never delivered. */
  withhold(prefix: string): Promise<void> {
    return new Promise((onHeld) => (this.#held = { prefix, onHeld }));
  }

  #nextTarget(): number {
    return this.targets[this.#turn++ % this.targets.length] ?? 0;
  }

  #proxy(identity: { cert: string; key: string }, front: number, port: number): void {
    const server = createHttpsServer(identity, (request, response) => {
      const { method, url: path = '', headers } = request;
      const options = { host: HOST, port, method, path, headers, ca: this.caPem, servername: 'localhost' };
      const outgoing = httpsRequest(options, (incoming) => {
        const { statusCode = 0 } = incoming;
        if (statusCode < 300) this.accepted.push(path);
        if (statusCode < 300 && this.#held !== null && path.startsWith(this.#held.prefix)) {
          this.#held.onHeld();
          this.#held = null;
          incoming.resume();
        } else pipeline(incoming, response.writeHead(statusCode, incoming.headers), () => undefined);
      });
      pipeline(request, outgoing, () => undefined);
    });
    server.listen(front, HOST);
    this.#resources.defer(() => server.close().closeAllConnections());
  }

  #forwardTcp(port: number, offset: number): void {
    const server = createServer((client) => {
      pipeline(client, connect(this.#nextTarget() + offset, this.targetHost), client, () => undefined);
    });
    server.listen(port, HOST);
    this.#resources.defer(() => server.close());
  }

  #forwardDns(port: number): void {
    const server = createSocket('udp4');
    const open = new Set([server]);
    server.on('message', (query, client) => {
      const upstream = createSocket('udp4');
      open.add(upstream);
      upstream.once('message', (answer) => {
        server.send(answer, client.port, HOST);
        open.delete(upstream);
        upstream.close();
      });
      upstream.send(query, this.dnsPort ?? this.#nextTarget() + 2, this.dnsHost);
    });
    server.bind(port, HOST);
    this.#resources.defer(() => {
      for (const socket of open) socket.close();
    });
  }
}
