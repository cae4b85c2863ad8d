/**
 * Runs the configurations and commands of docs/recipes on one node. It replaces only what belongs to the reader's
 * machines: ports, addresses, directories, the CA and the DNS provider.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { once } from 'node:events';
import { chmodSync } from 'node:fs';
import { type IncomingHttpHeaders, type IncomingMessage, request as httpRequest } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode } from '../../harness/cluster.ts';
import { Pebble } from '../../harness/pebble.ts';
import { flotilla, REPOSITORY } from '../../harness/process.ts';
import { read } from '../../repo/workspace.ts';
import { ExternalServer, run, Scratch } from '../tools.ts';

export const HOST = '127.0.0.1';
/** The source addresses of clients in the recipes' networks. */
export const OFFICE = '127.1.0.1';
export const CDN = '127.2.0.1';

/** The ports of listeners, the last bytes of backend addresses, and the ports of the DNS provider. */
const PORT_NAMES = ['80', '443', '5432', '11', '12', '21', '22', '31', '32', '41', '42', 'dns', 'dns-api'];

type Options = RequestOptions & { readonly body?: Buffer };
interface Reply {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export class Site {
  readonly scratch = new Scratch();
  readonly resources = new AsyncDisposableStack();
  readonly pebble = new Pebble();
  #node!: ClusterNode;
  #ports: readonly number[] = [];

  async start(): Promise<void> {
    const { scratch, resources, pebble } = this;
    resources.defer(() => scratch.remove());
    this.#ports = await freePorts(PORT_NAMES.length);
    const settings = { portOffset: 0 };
    const env = { FLOTILLA_FILE_ROOTS: scratch.directory };
    const document = { listeners: [], pools: [] };
    this.#node = resources.use(await Cluster.prepare({ nodes: 1, backends: 0, settings, env, document })).node('n1');
    this.#node.process.start();

    // This DNS server resolves every name to 127.0.0.1, and has an API for TXT records.
    const unused = ['-http01=', '-https01=', '-tlsalpn01=', '-defaultIPv6='];
    const used = [`-dns01=${HOST}:${this.port('dns')}`, `-management=${HOST}:${this.port('dns-api')}`];
    const dns = await ExternalServer.start('pebble-challtestsrv', [...unused, ...used], [this.port('dns-api')]);
    resources.defer(() => dns.end('SIGKILL'));
    pebble.targets = [this.port(80)];
    pebble.dnsPort = this.port('dns');
    resources.defer(() => pebble.close());
    // Pebble rejects some nonces on purpose, and certbot gives up after two in a row.
    await pebble.start({}, { PEBBLE_WFE_NONCEREJECT: '0' });

    this.script('flotilla', `exec '${process.execPath}' '${REPOSITORY}packages/cli/src/main.ts' "$@"`);
    await waitFor('the node to start', async () => (await this.#node.call('GET', '/ready')).body.operational);
  }

  port(name: string | number): number {
    const port = this.#ports[PORT_NAMES.indexOf(String(name))];
    if (port === undefined) throw new Error(`add ${name} to PORT_NAMES`);
    return port;
  }

  /** Returns the first code block of a recipe in that language. */
  block(recipe: string, language: 'yaml' | 'sh' | 'ini'): string {
    const code = read(`docs/recipes/${recipe}.md`).split(`\`\`\`${language}\n`)[1]!.split('\n```')[0]!;
    return code
      .replaceAll(/(?<=port: )\d+/g, (port) => String(this.port(port)))
      .replaceAll(/10\.0\.0\.(\d+):\d+/g, (_, name: string) => `${HOST}:${this.port(name)}`)
      .replaceAll('10.1.0.0/16', `${OFFICE}/32`)
      .replaceAll('198.51.100.0/24', `${CDN}/32`)
      .replaceAll(/\/srv\/www|\/etc\/letsencrypt/g, this.scratch.directory);
  }

  /** Applies a recipe, and waits for its certificates. */
  async apply(recipe: string, edit = (yaml: string): string => yaml): Promise<void> {
    const document = parse(edit(this.block(recipe, 'yaml'))) as { certificates?: Record<string, unknown>[] };
    const ordered = document.certificates?.flatMap(({ acme }) => acme ?? []) ?? [];
    for (const acme of ordered) Object.assign(acme, { directory: this.pebble.directory, ca: 'pebble' });
    if (ordered.length > 0) document.certificates?.push({ name: 'pebble', certPem: this.pebble.caPem });
    const file = this.scratch.file('cluster.yaml', JSON.stringify(document));
    const { code, stderr } = await this.flotilla(['apply', '--yes', file]);
    expect(code, stderr).toBe(0);
    // The only expected warning is that Let's Encrypt would not find the replaced port.
    expect(stderr.split('\n').filter((line) => line.includes('warning') && !line.includes('port 80'))).toEqual([]);
    for (const domain of (ordered as { domains: string[] }[]).flatMap(({ domains }) => domains))
      await waitFor(`a certificate for ${domain}`, () => this.get(`https://${domain}/`));
  }

  flotilla(args: readonly string[]): ReturnType<typeof flotilla> {
    return flotilla(args, { env: { FLOTILLA_SERVER: this.#node.api } });
  }

  /** Waits until the health of all backends, as JSON, matches each of the patterns. */
  async waitForHealth(...patterns: readonly RegExp[]): Promise<void> {
    await waitFor('the health checks', async () => {
      const health = JSON.stringify((await this.#node.call('GET', '/v1/health')).body);
      for (const pattern of patterns) expect(health).toMatch(pattern);
      return true;
    });
  }

  /** Puts a program on the PATH of {@link shell}. */
  script(name: string, commands: string): void {
    chmodSync(this.scratch.file(name, `#!/bin/sh\n${commands}\n`), 0o755);
  }

  async shell(commands: string): Promise<void> {
    const { directory } = this.scratch;
    const script = `cd '${directory}'; PATH=$PWD:$PATH; ${commands}`;
    const { code, stdout, stderr } = await run('bash', ['-ec', script], '', { FLOTILLA_SERVER: this.#node.api });
    expect(code, stdout + stderr).toBe(0);
  }

  /** Sends a request to the node, whatever the host of the URL, and resolves when the response begins. */
  async open(url: string, { body, ...options }: Options = {}): Promise<IncomingMessage> {
    const { protocol, host, pathname, search } = new URL(url, 'https://example.com');
    const [send, port] = protocol === 'https:' ? [httpsRequest, this.port(443)] : [httpRequest, this.port(80)];
    const target = { host: HOST, port, path: pathname + search, servername: host, ca: this.pebble.rootPem };
    const request = send({ ...target, agent: false, ...options, headers: Object.assign({ host }, options.headers) });
    request.on('error', () => undefined).end(body);
    return ((await once(request, 'response')) as [IncomingMessage])[0];
  }

  async get(url: string, options?: Options): Promise<Reply> {
    const response = await this.open(url, options);
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  }
}
