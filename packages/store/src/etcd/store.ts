/** Implements `Store` with etcd's gRPC API. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ServiceError } from '@grpc/grpc-js';
import type { KeySpan, Pair, Replacement, Store, StoreError, Stored, TidyRequest } from '../port.ts';
import { DELETE_RANGE, type KeyRange, PUT, RANGE, toStored, TXN } from './api.ts';
import { Calls, newDeadline } from './calls.ts';
import type { CallLimits } from './calls.ts';
import { RESOURCE_EXHAUSTED } from './errors.ts';
import { History } from './history.ts';
import {
  HEARTBEAT_MS,
  LIST_BYTES,
  LIST_COUNT,
  RETRY_PAUSE_MS,
  TRANSACTION_MAX_BYTES,
  VALUE_MAX_BYTES,
} from './limits.ts';
import type { EtcdOptions } from './options.ts';
import { watch } from './watch.ts';

export class EtcdStore implements Store {
  readonly name = 'etcd';
  readonly valueMaxBytes = VALUE_MAX_BYTES;
  readonly beatMs = HEARTBEAT_MS;
  readonly #prefix: string;
  readonly #calls: Calls;
  /**
   * The page size of the next list. It adapts, because etcd limits pages by count while responses are limited in bytes.
   */
  #listCount: number = LIST_COUNT.min;
  readonly #history: History;

  constructor(options: EtcdOptions) {
    this.#prefix = options.prefix;
    this.#calls = new Calls(options);
    this.#history = new History(this.#calls, options);
  }

  /** Switches new connections to this certificate and password. If they are unusable, it throws and changes nothing. */
  renew(options: EtcdOptions): void {
    this.#calls.renew(options);
  }

  async get(key: string): Promise<Stored | null> {
    return (await this.#read(key)).found;
  }

  async replace({ key, value, version, first = [] }: Replacement): Promise<number | null> {
    const limits = { until: newDeadline() };
    const together = first.map((pair) => this.#prefixed(pair));
    let bytes = value.length + together.reduce((sum, pair) => sum + pair.value.length, 0);
    for (const pair of [...together]) {
      if (bytes <= TRANSACTION_MAX_BYTES) break;
      together.shift();
      await this.#calls.call(PUT, pair, limits);
      bytes -= pair.value.length;
    }
    const request = {
      compare: [{ target: 'MOD', key: this.#prefix + key, modRevision: version ?? 0 }] as const,
      success: [...together, this.#prefixed({ key, value })].map((requestPut) => ({ requestPut })),
    };
    try {
      const response = await this.#calls.call(TXN, request, limits);
      return response.succeeded ? response.header.revision : null;
    } catch (error) {
      // The write that exceeds the quota takes effect even though it returns this error.
      if ((error as StoreError).kind !== 'full') throw error;
      const { found } = await this.#read(key, limits);
      if ((found?.version ?? null) !== version) return null;
      throw error;
    }
  }

  /** A put that fails as `full` may still take effect, which callers tolerate. */
  async put(pair: Pair): Promise<void> {
    await this.#calls.call(PUT, this.#prefixed(pair));
  }

  async list(span: KeySpan): Promise<readonly Pair[]> {
    const limits = { until: newDeadline() };
    const count = this.#listCount;
    const found = await this.#first(span, count, limits).catch((error: unknown) => {
      // The response can exceed the size limit if values have grown since the last list. Retry with the smallest page.
      const cause = (error as StoreError).cause as ServiceError | undefined;
      const isTooLarge = cause?.code === RESOURCE_EXHAUSTED;
      if (!isTooLarge || count === LIST_COUNT.min) throw error;
      return this.#first(span, LIST_COUNT.min, limits);
    });
    const bytes = found.reduce((sum, { value }) => sum + value.length, 1);
    const fitting = Math.floor((LIST_BYTES / bytes) * found.length);
    this.#listCount = Math.max(LIST_COUNT.min, Math.min(LIST_COUNT.max, fitting));
    return found;
  }

  async remove(span: KeySpan): Promise<void> {
    await this.#calls.call(DELETE_RANGE, this.#range(span));
  }

  async *watch(key: string, version: number | null, signal: AbortSignal): AsyncIterable<Stored> {
    let last = version;
    while (!signal.aborted) {
      const read = await this.#read(key, { signal }).catch((error: unknown) => {
        if (signal.aborted) return null;
        throw error;
      });
      if (read === null) return;
      if (read.found !== null && read.found.version !== last) {
        last = read.found.version;
        yield read.found;
      }
      const from = { key: this.#prefix + key, revision: read.revision, version: read.found?.version ?? 0 };
      for await (const change of watch(this.#calls, from, signal)) {
        last = change.version;
        yield change;
      }
      if (!signal.aborted) await sleep(RETRY_PAUSE_MS);
    }
  }

  tidy(request: TidyRequest): Promise<string | null> {
    return this.#history.tidy(request);
  }

  close(): Promise<void> {
    this.#calls.close();
    return Promise.resolve();
  }

  async #read(key: string, limits?: CallLimits): Promise<{ readonly revision: number; readonly found: Stored | null }> {
    const { header, kvs } = await this.#calls.call(RANGE, { key: this.#prefix + key }, limits);
    return { revision: header.revision, found: kvs[0] === undefined ? null : toStored(kvs[0]) };
  }

  async #first(span: KeySpan, count: number, limits: CallLimits): Promise<readonly Pair[]> {
    const response = await this.#calls.call(RANGE, { ...this.#range(span), limit: count }, limits);
    return response.kvs.map(({ key, value }) => ({ key: key.slice(this.#prefix.length), value }));
  }

  #prefixed({ key, value }: Pair): Pair {
    return { key: this.#prefix + key, value };
  }

  #range({ from, to }: KeySpan): KeyRange {
    return { key: this.#prefix + from, rangeEnd: this.#prefix + to };
  }
}
