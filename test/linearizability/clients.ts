/**
 * Clients that read, write, compare-and-set and increment through any node and record a history. Some changes with an
 * unknown outcome are retried through other nodes with the same Idempotency-Key until the outcome is known. The rest
 * stay indeterminate.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Operation } from '@flotilla/simulator';
import type { ApiCall } from '../harness/api.ts';
import { SeededRandom } from '../harness/random.ts';
import { anyNode, change, readWeight } from './attempts.ts';
import type { Attempt, Change } from './attempts.ts';
import type { DocumentInput, DocumentOutput } from './document-model.ts';

const WEIGHT_MAX = 1_000;
/** How long a change is retried before it is recorded as indeterminate. */
const PERSIST_MS = 12_000;
const RETRY_PAUSE_MS = 60;
/** The share of changes that are retried until their outcome is known. */
const PERSISTENT_RATIO = 0.7;

export type History = readonly Operation<DocumentInput, DocumentOutput>[];

export interface ClientsOptions {
  readonly nodes: readonly { readonly call: ApiCall }[];
  readonly registers: readonly string[];
  readonly counter: string;
  readonly clients: number;
  readonly pauseMs: number;
  readonly seed: number;
}

export class Clients {
  readonly #options: ClientsOptions;
  readonly #history: Operation<DocumentInput, DocumentOutput>[] = [];
  readonly #errors: string[] = [];
  /** Shared by all clients, so that their compare-and-sets conflict. */
  #lastRevision = 0;
  readonly #nextWeights = new Map<string, number>();
  #running = true;
  #work: Promise<void>[] = [];

  constructor(options: ClientsOptions) {
    this.#options = options;
  }

  start(): this {
    for (let client = 1; client <= this.#options.clients; client += 1) this.#work.push(this.#run(client));
    return this;
  }

  get operationCount(): number {
    return this.#history.length;
  }

  async stop(): Promise<{ readonly history: History; readonly errors: readonly string[] }> {
    this.#running = false;
    await Promise.all(this.#work);
    return { history: this.#history, errors: this.#errors };
  }

  async #run(client: number): Promise<void> {
    const { registers, seed, pauseMs } = this.#options;
    const random = new SeededRandom(seed * 1_000 + client);
    while (this.#running) {
      const key = random.pick(registers);
      const choice = random.next();
      if (choice < 0.35) await this.#read(client, random, random.chance(0.3) ? this.#options.counter : key);
      else if (choice < 0.6) await this.#change(client, random, { op: 'write', key, value: this.#weight(key) });
      else if (choice < 0.8) {
        const input = { op: 'compare-and-set', key, expected: this.#lastRevision, value: this.#weight(key) } as const;
        await this.#change(client, random, input);
      } else await this.#add(client, random);
      await sleep(random.integer(0, 2 * pauseMs));
    }
  }

  /** Returns a weight that differs from the key's previous one, so that no write is a no-op. */
  #weight(key: string): number {
    const weight = 1 + ((this.#nextWeights.get(key) ?? 0) % WEIGHT_MAX);
    this.#nextWeights.set(key, weight);
    return weight;
  }

  async #read(client: number, random: SeededRandom, key: string): Promise<void> {
    const calledAt = performance.now();
    const result = await readWeight(anyNode(this.#options.nodes, random), key);
    if (result.kind === 'error') this.#errors.push(result.text);
    if (result.kind !== 'done') return;
    this.#lastRevision = Math.max(this.#lastRevision, result.revision);
    const output = { value: result.weight, revision: result.revision };
    this.#record({ client, input: { op: 'read', key }, output, calledAt, returnedAt: performance.now() });
  }

  async #change(
    client: number,
    random: SeededRandom,
    input: DocumentInput & { readonly op: 'write' | 'compare-and-set' },
  ): Promise<void> {
    const calledAt = performance.now();
    const condition = input.op === 'write' ? {} : { ifMatch: input.expected };
    const result = await this.#sendChange(random, { key: input.key, weight: input.value, ...condition });
    const output = outputOf(result);
    if (output === undefined) return;
    this.#record({ client, input, output, calledAt, returnedAt: output === null ? Infinity : performance.now() });
  }

  /**
   * Increments the counter with a read and a compare-and-set, retrying on conflict. The history records this as one
   * operation.
   */
  async #add(client: number, random: SeededRandom): Promise<void> {
    const { counter: key, nodes } = this.#options;
    const calledAt = performance.now();
    while (this.#running) {
      const before = await readWeight(anyNode(nodes, random), key);
      if (before.kind === 'error') this.#errors.push(before.text);
      if (before.kind !== 'done') return;
      // The counter is stored as a weight, so it cannot exceed the maximum weight.
      if (before.weight >= WEIGHT_MAX) return;
      const weight = before.weight + 1;
      const result = await this.#sendChange(random, { key, weight, ifMatch: before.revision });
      if (result.kind === 'mismatch') continue;
      if (result.kind === 'done') {
        const output = { value: weight, revision: result.revision };
        this.#record({ client, input: { op: 'add', key }, output, calledAt, returnedAt: performance.now() });
      } else if (result.kind === 'unknown') {
        // Only this last conditional write may still take effect, so it is recorded instead of the increment.
        const input = { op: 'compare-and-set', key, expected: before.revision, value: weight } as const;
        this.#record({ client, input, output: null, calledAt, returnedAt: Infinity });
      }
      return;
    }
  }

  /** Sends a change. With probability PERSISTENT_RATIO, retries it until the outcome is known. */
  async #sendChange(random: SeededRandom, what: Omit<Change, 'idempotencyKey'>): Promise<Attempt> {
    const shouldRetry = random.chance(PERSISTENT_RATIO);
    const deadlineMs = performance.now() + PERSIST_MS;
    const idempotencyKey = randomUUID();
    let isIndeterminate = false;
    for (;;) {
      const result = await change(anyNode(this.#options.nodes, random), { ...what, idempotencyKey });
      if (result.kind === 'error') this.#errors.push(result.text);
      if (result.kind === 'done') this.#lastRevision = Math.max(this.#lastRevision, result.revision);
      if (result.kind !== 'unknown' && result.kind !== 'refused') return result;
      // Once an attempt is indeterminate, a rejected retry does not prove that the change failed.
      isIndeterminate ||= result.kind === 'unknown';
      if (!shouldRetry || performance.now() > deadlineMs) return isIndeterminate ? { kind: 'unknown' } : result;
      await sleep(RETRY_PAUSE_MS);
    }
  }

  #record(operation: Operation<DocumentInput, DocumentOutput>): void {
    this.#history.push(operation);
  }
}

/** Returns null if the outcome is unknown, and undefined if the change certainly did not happen. */
function outputOf(result: Attempt): DocumentOutput | null | undefined {
  switch (result.kind) {
    case 'done':
      return { revision: result.revision };
    case 'mismatch':
      return { mismatch: true };
    case 'unknown':
      return null;
    default:
      return undefined;
  }
}
