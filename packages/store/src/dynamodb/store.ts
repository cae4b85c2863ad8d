/**
 * Implements `Store` on a DynamoDB table. An item has the attributes `key`, `value` and `version`. Its partition key
 * `log` is the prefix plus the key's folder, because each partition is limited to 1,000 write units per second. The
 * table is never created automatically: a node with a wrong table name or region would start a separate cluster there.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { AttributeValue, QueryCommandInput, UpdateItemCommandInput, WriteRequest } from '@aws-sdk/client-dynamodb';
import { BatchWriteItemCommand, GetItemCommand, QueryCommand, UpdateItemCommand } from '@aws-sdk/client-dynamodb';
import type { KeySpan, Pair, Replacement, Store, Stored } from '../port.ts';
import { REQUEST_TIMEOUT_MS } from '../port.ts';
import { Client, unlessAborted } from './client.ts';
import { isConflict, unprocessedItemsError } from './errors.ts';
import {
  BATCH_MAX_COUNT,
  UNPROCESSED_RETRY_MS,
  POLL_MAX_MS,
  POLL_MIN_MS,
  VALUE_MAX_BYTES,
  HEARTBEAT_MS,
} from './limits.ts';
import type { DynamoOptions } from './options.ts';

type Item = Record<string, AttributeValue>;

export class DynamoStore implements Store {
  readonly name = 'DynamoDB';
  readonly valueMaxBytes = VALUE_MAX_BYTES;
  readonly beatMs = HEARTBEAT_MS;
  readonly #client: Client;
  readonly #table: string;
  readonly #prefix: string;

  private constructor(client: Client, { table, prefix }: DynamoOptions) {
    this.#client = client;
    this.#table = table;
    this.#prefix = prefix;
  }

  static async open(options: DynamoOptions): Promise<DynamoStore> {
    return new DynamoStore(await Client.create(options), options);
  }

  async get(key: string): Promise<Stored | null> {
    const input = { TableName: this.#table, Key: this.#key(key), ConsistentRead: true };
    const { Item: item } = await this.#client.send(new GetItemCommand(input), deadline());
    return item === undefined ? null : { value: valueOf(item), version: Number(item['version']?.N) };
  }

  async replace({ key, value, version, first = [] }: Replacement): Promise<number | null> {
    const signal = deadline();
    await Promise.all(first.map((pair) => this.#client.send(new UpdateItemCommand(this.#update(pair)), signal)));
    const start = version ?? Date.now();
    const input = this.#update({ key, value }, start);
    input.ConditionExpression = version === null ? 'attribute_not_exists(#version)' : '#version = :start';
    try {
      await this.#client.send(new UpdateItemCommand(input), signal);
      return start + 1;
    } catch (error) {
      if (isConflict(error)) return null;
      throw error;
    }
  }

  async put(pair: Pair): Promise<void> {
    await this.#client.send(new UpdateItemCommand(this.#update(pair)), deadline());
  }

  async list(span: KeySpan): Promise<readonly Pair[]> {
    const items = await this.#page(span);
    return items.map((item) => ({ key: keyOf(item), value: valueOf(item) }));
  }

  async remove({ from, to }: KeySpan): Promise<void> {
    for (;;) {
      const keys = (await this.#page({ from, to }, { ProjectionExpression: '#key' })).map(keyOf);
      const last = keys.at(-1);
      if (last === undefined) return;
      for (let at = 0; at < keys.length; at += BATCH_MAX_COUNT)
        await this.#delete(keys.slice(at, at + BATCH_MAX_COUNT));
      from = `${last}\0`;
    }
  }

  async *watch(key: string, version: number | null, signal: AbortSignal): AsyncIterable<Stored> {
    let last = version;
    let pauseMs = POLL_MIN_MS;
    try {
      for (;;) {
        const found = await unlessAborted(signal, this.get(key));
        if (found !== null && found.version !== last) {
          last = found.version;
          pauseMs = POLL_MIN_MS;
          yield found;
        }
        await sleep(pauseMs, undefined, { signal });
        pauseMs = Math.min(2 * pauseMs, POLL_MAX_MS);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  close(): Promise<void> {
    this.#client.close();
    return Promise.resolve();
  }

  #key(key: string): Item {
    return { log: this.#log(key), key: { S: key } };
  }

  #log(key: string): AttributeValue {
    return { S: `${this.#prefix}/${key.split('/', 1)[0]}` };
  }

  /**
   * Versions start at the current time, so that a key that is deleted and recreated never repeats an earlier version.
   */
  #update({ key, value }: Pair, start = Date.now()): UpdateItemCommandInput {
    return {
      TableName: this.#table,
      Key: this.#key(key),
      UpdateExpression: 'SET #value = :value, #version = if_not_exists(#version, :start) + :one',
      ExpressionAttributeNames: { '#value': 'value', '#version': 'version' },
      ExpressionAttributeValues: { ':value': { B: value }, ':start': { N: String(start) }, ':one': { N: '1' } },
    };
  }

  /** Returns the first page of the range, which has at most 1 MB. */
  async #page({ from, to }: KeySpan, overrides: Partial<QueryCommandInput> = {}): Promise<readonly Item[]> {
    if (from >= to) return [];
    const input: QueryCommandInput = {
      TableName: this.#table,
      ConsistentRead: true,
      KeyConditionExpression: '#log = :log AND #key BETWEEN :from AND :to',
      ExpressionAttributeNames: { '#log': 'log', '#key': 'key' },
      ExpressionAttributeValues: { ':log': this.#log(from), ':from': { S: from }, ':to': { S: to } },
      ...overrides,
    };
    const { Items: items = [] } = await this.#client.send(new QueryCommand(input), deadline());
    // BETWEEN includes the upper bound.
    return items.filter((item) => keyOf(item) !== to);
  }

  async #delete(keys: readonly string[]): Promise<void> {
    let signal = deadline();
    let requests: WriteRequest[] = keys.map((key) => ({ DeleteRequest: { Key: this.#key(key) } }));
    for (let pauseMs = UNPROCESSED_RETRY_MS; ; pauseMs *= 2) {
      const command = new BatchWriteItemCommand({ RequestItems: { [this.#table]: requests } });
      const { UnprocessedItems = {} } = await this.#client.send(command, signal);
      const unprocessed = Object.values(UnprocessedItems).flat();
      if (unprocessed.length === 0) return;
      // A delete costs as much capacity as writing the item, so a batch can take seconds. Extend the deadline while it
      // progresses.
      if (unprocessed.length < requests.length) [signal, pauseMs] = [deadline(), UNPROCESSED_RETRY_MS];
      requests = unprocessed;
      await sleep(pauseMs);
      if (signal.aborted) throw unprocessedItemsError(this.#client.location);
    }
  }
}

const deadline = (): AbortSignal => AbortSignal.timeout(REQUEST_TIMEOUT_MS);
const keyOf = (item: Item): string => item['key']?.S ?? '';
const valueOf = (item: Item): Uint8Array => item['value']?.B ?? new Uint8Array(0);
