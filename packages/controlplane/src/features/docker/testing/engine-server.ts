/** A server for the reading part of the Docker Engine API, on a Unix socket. Tests set its containers and faults. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ContainerSummary, EngineEvent } from '../engine.ts';

export class EngineServer {
  readonly #directory = mkdtempSync(join(tmpdir(), 'flotilla-engine-'));
  readonly socketPath = join(this.#directory, 'docker.sock');
  /** The paths of all requests, without their queries. */
  readonly requests: string[] = [];
  readonly streams = new Set<ServerResponse>();
  containers: ContainerSummary[] = [];
  versions = { oldest: 12, newest: 41 };
  component = 'Engine';
  /** If null, `/info` is refused, as by a filtering proxy. */
  id: string | null = this.#directory;
  /** The driver of the network `front`. */
  driver = 'bridge';
  stopSignal = '';
  /** Requests whose path matches get no response. */
  hanging: RegExp | null = null;
  /** Replaces the response to a listing. */
  listing: { readonly status: number; readonly body: string } | null = null;
  /** Runs after a listing is computed and before it is sent. */
  onList: () => void = () => undefined;
  readonly #server = createServer((request, response) => this.#handle(request, response));
  readonly #startedAtMs = new Map<string, number>();
  #history: EngineEvent[] = [];
  #clockMs = Date.UTC(2026, 0, 1);

  async start(): Promise<void> {
    await once(this.#server.listen(this.socketPath), 'listening');
  }

  /** Like the real engine, it forgets its events. */
  async stop(): Promise<void> {
    this.#history = [];
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  async dispose(): Promise<void> {
    await this.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Adds or replaces a container, and sends an event for it. */
  put(container: ContainerSummary, action: string, attributes: Readonly<Record<string, string>> = {}): void {
    const { Id, Labels } = container;
    this.containers = [...this.containers.filter((other) => other.Id !== Id), container];
    this.#clockMs += 10;
    if (action === 'start') this.#startedAtMs.set(Id, this.#clockMs);
    const subject = action.endsWith('connect')
      ? { Type: 'network', Actor: { ID: 'network-id', Attributes: { container: Id } } }
      : { Type: 'container', Actor: { ID: Id, Attributes: { ...Labels, ...attributes } } };
    const event = { ...subject, Action: action, timeNano: this.#clockMs * 1e6 };
    this.#history.push(event);
    for (const stream of this.streams) stream.write(`${JSON.stringify(event)}\n`);
  }

  #handle(request: IncomingMessage, response: ServerResponse): void {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://docker');
    this.requests.push(pathname);
    if (this.hanging?.test(pathname) === true) return;
    const send = (status: number, body: unknown): void => void response.writeHead(status).end(JSON.stringify(body));
    const { oldest, newest } = this.versions;
    const Components = [{ Name: this.component }];
    if (pathname === '/version')
      return send(200, { ApiVersion: `1.${newest}`, MinAPIVersion: `1.${oldest}`, Components });
    const [, minor, path = ''] = /^\/v1\.(\d+)(.*)$/.exec(pathname) ?? [];
    if (!(Number(minor) >= oldest && Number(minor) <= newest)) return send(400, { message: 'unsupported version' });
    if (path === '/info') return this.id === null ? send(403, {}) : send(200, { ID: this.id, Name: 'host' });
    if (path === '/networks') return send(200, [{ Name: 'front', Driver: this.driver }]);
    if (path === '/events') return this.#stream(response, Number(searchParams.get('since') ?? Infinity));
    if (path === '/containers/json') {
      if (this.listing !== null) return void response.writeHead(this.listing.status).end(this.listing.body);
      const { label = [], id } = JSON.parse(searchParams.get('filters') ?? '{}') as Record<string, string[]>;
      const listed = this.containers.filter(
        ({ Id, Labels }) => label.every((name) => name in (Labels ?? {})) && (id?.includes(Id) ?? true),
      );
      this.onList();
      return send(200, listed);
    }
    const StartedAt = new Date(this.#startedAtMs.get(path.split('/')[2] ?? '') ?? 0).toISOString();
    return send(200, { State: { StartedAt }, Config: { StopSignal: this.stopSignal } });
  }

  #stream(response: ServerResponse, sinceSeconds: number): void {
    response.flushHeaders();
    for (const event of this.#history)
      if (event.timeNano / 1e9 >= sinceSeconds) response.write(`${JSON.stringify(event)}\n`);
    this.streams.add(response);
    response.on('close', () => this.streams.delete(response));
  }
}
