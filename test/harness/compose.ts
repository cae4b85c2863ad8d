/**
 * Runs the cluster in docker-compose.yml with Compose v1 or v2. It uses its own project name and host ports so that it
 * does not interfere with other clusters on this machine.
 */
import { execFile, spawnSync } from 'node:child_process';
import type { PromiseWithChild } from 'node:child_process';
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
export const NETWORK = `${PROJECT}_default`;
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
  build?: string | object;
  image?: string;
  container_name?: string;
  healthcheck?: { readonly test?: readonly string[]; readonly interval?: string };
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
    return (await this.start(...args)).stdout;
  }

  /** Like `compose`, with access to the running process. */
  start(...args: readonly string[]): PromiseWithChild<{ stdout: string }> {
    const [command = '', ...first] = this.#command;
    const projectArgs = ['--project-name', PROJECT, '--project-directory', REPOSITORY, '--file', this.#file];
    return run(command, [...first, ...projectArgs, ...args], {
      env: { ...process.env, FLOTILLA_TOKEN: TOKEN },
      maxBuffer: OUTPUT_MAX_BYTES,
    });
  }

  /**
   * Runs a Docker command on the container of a service, for example `docker(['kill'], 'n1')`, and returns its output.
   * Compose v1 would need a second of CPU time for the same.
   */
  async docker(command: readonly string[], service: string, ...args: readonly string[]): Promise<string> {
    return (await run('docker', [...command, containerOf(service), ...args])).stdout.trim();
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
  // Without masquerading, the containers cannot connect to other machines. An internal network would publish no ports.
  const networks = { default: { driver_opts: { 'com.docker.network.bridge.enable_ip_masquerade': 'false' } } };
  return stringify({ ...document, networks }, { aliasDuplicateObjects: false });
}

/** Even a build from the cache takes seconds, and each health check starts Node.js. */
function makeCheaper(name: string, service: ComposeService): void {
  service.image = PROJECT;
  if (name !== 'n1') delete service.build;
  if (service.healthcheck?.test !== undefined) service.healthcheck = { ...service.healthcheck, interval: '1h' };
}
