/**
 * Checks that writes are durable and reads are fresh. Writes each register repeatedly through random nodes, ready or
 * not, and tracks its possible values: the last acknowledged write, or a later one with an unknown outcome. Concurrent
 * reads must reflect every write that was acknowledged before they started.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { rounds } from '@flotilla/shared/testing';
import type { ApiCall, TestResponse } from './api.ts';
import { SeededRandom } from './random.ts';

/** Long enough for any response from a node that has a quorum, including one that is still starting. */
const REQUEST_TIMEOUT_MS = 8_000;
const VIOLATIONS_MAX_COUNT = 20;
/**
 * Backoff after a refused connection. It leaves CPU time for nodes to start, while many clients together still poll
 * every few milliseconds.
 */
export const REFUSED_PAUSE_MS = rounds(100, 25);

export interface Register {
  readonly name: string;
  /** Returns the value for the nth write. Consecutive values must differ. */
  readonly valueOf: (number: number) => unknown;
  readonly write: (call: ApiCall, value: unknown, timeoutMs: number) => Promise<TestResponse>;
  /** Reads the value from the node's local state. */
  readonly read: (call: ApiCall) => Promise<unknown>;
  /** The name of the changed object in the configuration history, or null if the write is not recorded there. */
  readonly inHistory: string | null;
  readonly pauseMs?: number;
}

export interface Acknowledged {
  readonly revision: number;
  readonly inHistory: string;
}

export class DurabilityChecker {
  readonly #random = new SeededRandom();
  readonly violations: string[] = [];
  /** The acknowledged configuration revisions, in the order of their responses. */
  readonly revisions: Acknowledged[] = [];
  readonly #calls: readonly ApiCall[];
  readonly #registers: readonly Register[];
  readonly #possible = new Map<string, Set<unknown>>();
  readonly #numbers = new Map<string, number>();
  #acknowledged = 0;
  #reads = 0;
  #newest = 0;
  #isRunning = false;
  /** The number of writes left in the current run. */
  #left = 0;
  #work: Promise<unknown> = Promise.resolve();

  constructor(calls: readonly ApiCall[], registers: readonly Register[]) {
    this.#calls = calls;
    this.#registers = registers;
  }

  get acknowledged(): number {
    return this.#acknowledged;
  }

  get reads(): number {
    return this.#reads;
  }

  /** Makes up to `changesMax` writes, and reads `readPath` on every node, until `pause` is called. */
  resume(changesMax: number, readPath: string): void {
    this.#isRunning = true;
    this.#left = changesMax;
    this.#work = Promise.all([
      ...this.#registers.map((register) => this.#writeAll(register)),
      ...this.#calls.map((call) => this.#readAll(call, readPath)),
    ]);
  }

  /** Stops the workload and waits for requests in flight. */
  async pause(): Promise<void> {
    this.#isRunning = false;
    await this.#work;
  }

  /** Checks the node's local state against the acknowledged writes. The workload must be paused. */
  async check(id: string, call: ApiCall): Promise<void> {
    for (const register of this.#registers) {
      const possible = this.#possible.get(register.name);
      const found = await register.read(call);
      if (possible?.has(found) === true) continue;
      this.#recordViolation(
        `${id}: ${register.name} is ${String(found)}, expected ${[...(possible ?? [])].join(' or ')}`,
      );
    }
  }

  async #writeAll(register: Register): Promise<void> {
    while (this.#isRunning && this.#left > 0) {
      const last = this.#numbers.get(register.name) ?? 0;
      // A register cycles through its values, and writing the value that is already stored creates no revision. So a
      // refused write is repeated with the same value, or a long outage could advance the cycle to the stored one.
      const isStored = this.#possible.get(register.name)?.has(register.valueOf(last)) ?? true;
      const number = isStored ? last + 1 : last;
      this.#numbers.set(register.name, number);
      await this.#write(register, register.valueOf(number));
      await sleep(register.pauseMs ?? 1);
    }
  }

  async #write(register: Register, value: unknown): Promise<void> {
    const { name, inHistory } = register;
    const call = this.#random.pick(this.#calls);
    const possible = this.#possible.get(name) ?? new Set();
    this.#possible.set(name, possible);
    try {
      const { status, body } = await register.write(call, value, REQUEST_TIMEOUT_MS);
      if (status < 300) {
        this.#acknowledged += 1;
        this.#left -= 1;
        this.#possible.set(name, new Set([value]));
        const { revision } = body as { readonly revision: number };
        this.#newest = Math.max(this.#newest, revision);
        if (inHistory !== null) this.revisions.push({ revision, inHistory });
      } else if (status === 504) this.#recordUnknown(possible, value);
      else if (status !== 503) this.#recordViolation(`${name} := ${String(value)}: ${status} ${JSON.stringify(body)}`);
    } catch (error) {
      if (isRefused(error)) await sleep(REFUSED_PAUSE_MS);
      else this.#recordUnknown(possible, value);
    }
  }

  #recordUnknown(possible: Set<unknown>, value: unknown): void {
    this.#left -= 1;
    possible.add(value);
  }

  async #readAll(call: ApiCall, path: string): Promise<void> {
    while (this.#isRunning) {
      const newest = this.#newest;
      try {
        const { status, body, headers } = await call('GET', path, { timeoutMs: REQUEST_TIMEOUT_MS });
        const revision = Number(/\d+/.exec(headers.get('etag') ?? '')?.[0]);
        if (status === 200) {
          this.#reads += 1;
          if (revision < newest)
            this.#recordViolation(`${path} read at revision ${revision}, ${newest} was acknowledged before`);
        } else if (status !== 503 && status !== 504)
          this.#recordViolation(`${path}: ${status} ${JSON.stringify(body)}`);
      } catch {
        // The node was killed or is not listening yet. A failed read is not a violation.
        await sleep(REFUSED_PAUSE_MS);
      }
      await sleep(1);
    }
  }

  #recordViolation(violation: string): void {
    if (this.violations.length < VIOLATIONS_MAX_COUNT) this.violations.push(violation);
  }
}

/** A refused connection means that the request was never sent. */
const isRefused = (error: unknown): boolean =>
  ((error as Error).cause as { code?: string } | undefined)?.code === 'ECONNREFUSED';
