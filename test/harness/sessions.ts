/**
 * Clients that check session affinity. Each uses a different node for every request, remembers its backend, and counts
 * a violation if the backend changes unexpectedly.
 */
import { Agent, request as requestHttp } from 'node:http';
import type { TrafficTarget } from './traffic.ts';

const CONCURRENT = 24;
const REQUEST_TIMEOUT_MS = 10_000;
const VIOLATIONS_MAX_COUNT = 10;

export interface SessionClientsOptions {
  readonly count: number;
  readonly header: string;
  readonly targets: readonly TrafficTarget[];
}

export class SessionClients {
  readonly #options: SessionClientsOptions;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: CONCURRENT });
  /** The backend that last served each client. */
  readonly backends = new Map<number, string>();
  readonly violations: string[] = [];
  violationCount = 0;
  failedCount = 0;
  movedCount = 0;
  /** The nodes that receive requests. */
  targets: readonly TrafficTarget[];

  constructor(options: SessionClientsOptions) {
    this.#options = options;
    this.targets = options.targets;
  }

  keyOf(client: number): string {
    return `client-${client}`;
  }

  /**
   * Sends one request per client, `CONCURRENT` at a time, each to a different node than in the previous round.
   * `mayMove` is called after the response, and returns whether a client is allowed to leave the given backend.
   */
  async round(number: number, mayMove: (backend: string) => boolean = () => false): Promise<void> {
    let next = 0;
    const worker = async (): Promise<void> => {
      while (next < this.#options.count) {
        const client = next++;
        await this.#send(client, client + number, mayMove);
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT }, worker));
  }

  async #send(client: number, turn: number, mayMove: (backend: string) => boolean): Promise<void> {
    const target = this.targets[turn % this.targets.length]!;
    const before = this.backends.get(client);
    const backend = await this.backendFor(target, this.keyOf(client)).catch(() => null);
    if (backend === null) {
      // The node may have been killed during the request. The next round uses another node.
      this.failedCount += 1;
      return;
    }
    this.backends.set(client, backend);
    if (before === undefined || before === backend) return;
    this.movedCount += 1;
    if (mayMove(before)) return;
    this.violationCount += 1;
    if (this.violations.length < VIOLATIONS_MAX_COUNT)
      this.violations.push(`${this.keyOf(client)}: ${before} → ${backend} (${target.id})`);
  }

  /** Returns the backend that serves a session on the given node. Rejects if the request fails. */
  backendFor(target: TrafficTarget, key: string): Promise<string> {
    const { host, port } = target;
    return new Promise((resolve, reject) => {
      const headers = { [this.#options.header]: key };
      const request = requestHttp({ host, port, agent: this.#agent, headers, timeout: REQUEST_TIMEOUT_MS });
      request.on('timeout', () => request.destroy(new Error('request timed out')));
      request.on('error', reject);
      request.on('response', (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (chunk: string) => (text += chunk));
        response.on('error', reject);
        response.on('end', () => {
          if (response.statusCode === 200) resolve((JSON.parse(text) as { backend: string }).backend);
          else reject(new Error(`status ${response.statusCode}: ${text}`));
        });
      });
      request.end();
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}
