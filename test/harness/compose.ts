/**
 * Runs the cluster in docker-compose.yml with Compose v1 or v2. It uses its own project name and host ports so that it
 * does not interfere with other clusters on this machine.
 */
import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { parse, stringify } from 'yaml';
import { IS_RELEASE_RUN, NodeLog, waitFor } from '@flotilla/shared/testing';
import { apiOf } from './api.ts';
import type { ApiCall } from './api.ts';
import { TEST_SETTINGS } from './cluster.ts';
import { REPOSITORY } from './process.ts';

const run = promisify(execFile);
export const PROJECT = 'flotilla-test';
const NETWORK = `${PROJECT}_default`;
const TOKEN = 'container-test';
/** The shifted ports are above those of `freeDemoShift`, and below those that `freePorts` gives to the first eight workers. */
const PORT_SHIFT = 5_000;
const OUTPUT_MAX_BYTES = 64 * 1024 * 1024;

const containerOf = (service: string): string => `${PROJECT}-${service}`;

/** Returns `docker compose` (v2), `docker-compose` (v1), or null if Docker or Compose is unavailable. */
export function composeCommand(): readonly string[] | null {
  const works = (...[command = '', ...args]: readonly string[]): boolean => spawnSync(command, args).status === 0;
  if (!works('docker', 'info')) return null;
  if (works('docker', 'compose', 'version')) return ['docker', 'compose'];
  return works('docker-compose', 'version') ? ['docker-compose'] : null;
}

export interface ComposeService {
  build?: string;
  image?: string;
  container_name?: string;
  healthcheck?: { readonly test: readonly string[]; readonly interval: string };
  ports?: string[];
  volumes?: string[];
  environment?: Record<string, string>;
}

export interface ComposeDocument {
  readonly services: Record<string, ComposeService>;
  volumes?: Record<string, object | null>;
}

export interface ComposeNode {
  readonly id: string;
  readonly webPort: number;
  readonly call: ApiCall;
  isRunning: boolean;
}

export class Compose {
  readonly nodes: readonly ComposeNode[];
  readonly #command: readonly string[];
  readonly #directory = mkdtempSync(join(tmpdir(), 'flotilla-compose-'));

  /** `change` modifies the Compose file after its host ports have been shifted. */
  constructor(command: readonly string[], change: (document: ComposeDocument) => void = () => undefined) {
    this.#command = command;
    this.nodes = [1, 2, 3].map((number) => ({
      id: `n${number}`,
      webPort: 8080 + number + PORT_SHIFT,
      call: apiOf(`http://127.0.0.1:${7400 + number + PORT_SHIFT}`, { authorization: `Bearer ${TOKEN}` }),
      isRunning: true,
    }));
    writeFileSync(this.#file, shiftedFile(change));
  }

  get #file(): string {
    return join(this.#directory, 'docker-compose.yml');
  }

  /** Runs a Compose subcommand, for example `compose('up', 'n1')`, and returns its output. */
  async compose(...args: readonly string[]): Promise<string> {
    const [command = '', ...first] = this.#command;
    const projectArgs = ['--project-name', PROJECT, '--project-directory', REPOSITORY, '--file', this.#file];
    const { stdout } = await run(command, [...first, ...projectArgs, ...args], {
      env: { ...process.env, FLOTILLA_TOKEN: TOKEN },
      maxBuffer: OUTPUT_MAX_BYTES,
    });
    return stdout;
  }

  /**
   * Runs a Docker command on the container of a service, for example `docker(['kill'], 'n1')`, and returns its output.
   * Compose v1 would need a second of CPU time for the same.
   */
  async docker(command: readonly string[], service: string, ...args: readonly string[]): Promise<string> {
    return (await run('docker', [...command, containerOf(service), ...args])).stdout.trim();
  }

  /** Disconnects a service from the network, which also cuts off its host ports. `connect` reverses this. */
  async disconnect(service: string): Promise<void> {
    await this.docker(['network', 'disconnect', NETWORK], service);
  }

  /** Reconnects a service with its network alias, which its peers use to resolve it. */
  async connect(service: string): Promise<void> {
    await this.docker(['network', 'connect', '--alias', service, NETWORK], service);
  }

  /** Sends `GET path` from inside the service's container, which works even while it is disconnected. */
  async inside(service: string, path: string): Promise<{ status: number; body: Record<string, unknown> }> {
    const init = `{ headers: { authorization: 'Bearer ${TOKEN}' } }`;
    const script =
      `const response = await fetch('http://127.0.0.1:7400${path}', ${init});` +
      'console.log(JSON.stringify({ status: response.status, body: await response.json() }))';
    const output = await this.docker(['exec'], service, 'node', '--input-type=module', '--eval', script);
    return JSON.parse(output) as { status: number; body: Record<string, unknown> };
  }

  node(id: string): ComposeNode {
    const node = this.nodes.find((candidate) => candidate.id === id);
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  async waitReady(nodes: readonly ComposeNode[] = this.nodes): Promise<void> {
    await Promise.all(
      nodes.map((node) =>
        waitFor(`${node.id} to be ready`, async () => (await node.call('GET', '/ready')).status === 200, {
          timeoutMs: 90_000,
          everyMs: 100,
        }).catch(async (error: unknown) => {
          const log = await this.compose('logs', '--tail', '30', node.id);
          throw new Error(`${(error as Error).message}\n${log}`, { cause: error });
        }),
      ),
    );
  }

  async leader(): Promise<ComposeNode> {
    const id = await waitFor('one leader', async () => {
      const running = this.nodes.filter((node) => node.isRunning);
      const responses = await Promise.all(running.map((node) => node.call('GET', '/v1/status')));
      const ids = new Set(responses.map(({ body }) => (body.leader?.id ?? null) as string | null));
      const [only] = ids;
      return ids.size === 1 && running.some((node) => node.id === only) ? only : null;
    });
    return this.node(id);
  }

  /** Removes containers, volumes and networks of the project. */
  async [Symbol.asyncDispose](): Promise<void> {
    new NodeLog('containers').append(await this.compose('logs', '--no-color'));
    await this.compose('down', '--volumes', '--timeout', '1');
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** Returns docker-compose.yml with shifted host ports and the test's changes applied. */
function shiftedFile(change: (document: ComposeDocument) => void): string {
  const text = readFileSync(join(REPOSITORY, 'docker-compose.yml'), 'utf8');
  const document = parse(text, { merge: true }) as ComposeDocument;
  for (const [name, service] of Object.entries(document.services)) {
    if (name.startsWith('n')) service.environment = { ...service.environment, ...TEST_SETTINGS };
    service.ports = (service.ports ?? []).map((mapping) => {
      const [host = '', port = '', inside = ''] = mapping.split(':');
      return `${host}:${Number(port) + PORT_SHIFT}:${inside}`;
    });
  }
  change(document);
  for (const [name, service] of Object.entries(document.services)) {
    service.container_name = containerOf(name);
    if (!IS_RELEASE_RUN) makeCheaper(name, service);
  }
  return stringify(document, { aliasDuplicateObjects: false });
}

/** Even a build from the cache takes seconds, and each health check starts Node.js. */
function makeCheaper(name: string, service: ComposeService): void {
  service.image = PROJECT;
  if (name !== 'n1') delete service.build;
  if (service.healthcheck !== undefined) service.healthcheck = { ...service.healthcheck, interval: '1h' };
}
