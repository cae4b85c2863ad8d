/**
 * Sends light traffic of every kind to each target: GET and POST on new and keep-alive connections, HTTP/2, WebSockets and
 * sticky sessions. A failure is excused only if the client's own node was killed.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import { Sessions } from '../chaos/sessions.ts';
import { pauseBetweenRequests, THIN_PAUSE_MS, Traffic, type TrafficTarget } from '../harness/traffic.ts';
import { type Connection, Http2Connection, WebSocketConnection } from './connections.ts';

const SESSIONS_COUNT = 4;
const ERRORS_MAX_COUNT = 10;
const KINDS = { 'HTTP/2': Http2Connection, WebSocket: WebSocketConnection };

export class Clients {
  /** The backends that sticky sessions may leave. */
  readonly leaving = new Set<string>();
  readonly #traffic: Traffic;
  readonly #sessions: Sessions;
  readonly #down = new Set<string>();
  readonly #downCounts = new Map<string, number>();
  readonly #okCounts = { 'HTTP/2': 0, WebSocket: 0 };
  readonly #errors: string[] = [];
  readonly #exchanges = new Map<Connection, Promise<unknown>>();
  readonly #workers: Promise<void>[];
  readonly #pauseMs: number;
  #isRunning = true;

  constructor(targets: readonly TrafficTarget[], pauseMs = THIN_PAUSE_MS) {
    this.#pauseMs = pauseMs;
    this.#traffic = new Traffic({ targets, pauseMs, omitsIdempotencyKey: true }).start();
    this.#sessions = new Sessions({
      targets,
      count: SESSIONS_COUNT,
      pauseMs,
      isDown: (id) => this.#down.has(id),
      downCount: (id) => this.#downCounts.get(id) ?? 0,
      isBackendDown: (id) => this.leaving.has(id),
      killCount: () => 0,
    }).start();
    this.#workers = targets.flatMap((target) => [this.#work(target, 'HTTP/2'), this.#work(target, 'WebSocket')]);
  }

  /** Call this just before killing a node. */
  markDown(id: string): void {
    this.#down.add(id);
    this.#downCounts.set(id, (this.#downCounts.get(id) ?? 0) + 1);
    this.#traffic.markDown(id);
  }

  /** Sends no more requests to a node until `markUp`, and waits for those in flight. */
  async withdraw(id: string): Promise<void> {
    this.#down.add(id);
    this.#traffic.withdraw(id);
    await this.settle();
  }

  markUp(id: string): void {
    this.#traffic.restore(id);
    this.#down.delete(id);
    this.#traffic.markUp(id);
  }

  /** Waits for the responses to the requests that have been sent so far. */
  async settle(): Promise<void> {
    await Promise.all([this.#traffic.settle(), this.#sessions.settle(), ...this.#exchanges.values()]);
  }

  /** Waits for several more successes of every kind, so that a task cannot pass without traffic. */
  async waitForTraffic(): Promise<void> {
    const counts = () => [this.#traffic.okCount, this.#sessions.counts.ok, ...Object.values(this.#okCounts)];
    const before = counts();
    await waitFor('traffic of every kind', () => counts().every((count, at) => count >= before[at]! + SESSIONS_COUNT));
  }

  /** Returns the first failures of each kind of client. */
  async stop(): Promise<string[]> {
    this.#isRunning = false;
    const [{ errors }] = await Promise.all([this.#traffic.stop(), this.#sessions.stop(), ...this.#workers]);
    return [...errors, ...this.#sessions.errors, ...this.#errors].toSorted();
  }

  async #work(target: TrafficTarget, kind: keyof typeof KINDS): Promise<void> {
    const { id } = target;
    using connection: Connection = new KINDS[kind](target);
    while (this.#isRunning) {
      if (this.#down.has(id)) {
        connection[Symbol.dispose]();
        await sleep(this.#pauseMs);
        continue;
      }
      const downCount = this.#downCounts.get(id);
      const onError = ({ message }: Error): void => {
        connection[Symbol.dispose]();
        if (downCount === this.#downCounts.get(id) && this.#errors.length < ERRORS_MAX_COUNT)
          this.#errors.push(`${new Date().toISOString()} ${kind} through ${id}: ${message}`);
      };
      const exchange = connection.exchange().then(() => (this.#okCounts[kind] += 1), onError);
      this.#exchanges.set(connection, exchange);
      await exchange;
      await pauseBetweenRequests(this.#pauseMs);
    }
  }
}
