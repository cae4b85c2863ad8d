/** Tests the DynamoDB store with throttling, lost responses, network failures and configuration errors. */
import { inspect } from 'node:util';
import { freePorts } from '@flotilla/shared/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Store } from '../port.ts';
import { StoreError } from '../port.ts';
import { openDynamo } from './open.ts';
import { AwsProxy, awsError } from './testing/aws-proxy.ts';
import type { Dynalite } from './testing/dynalite.ts';
import { createTable, startDynalite } from './testing/dynalite.ts';

const THROTTLED = awsError(
  'ProvisionedThroughputExceededException',
  'The level of configured provisioned throughput for the table was exceeded.',
);

let dynalite: Dynalite;
let aws: AwsProxy;
const opened: Store[] = [];

async function open({ table = 'logs', endpoint = aws.url } = {}): Promise<Store> {
  const store = await openDynamo({ table, region: 'eu-west-1', endpoint, prefix: 'test' });
  opened.push(store);
  return store;
}

beforeAll(async () => {
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: 'AKIDTEST',
    AWS_SECRET_ACCESS_KEY: 'very-secret',
    AWS_SESSION_TOKEN: 'secret-token',
    AWS_EC2_METADATA_DISABLED: 'true',
  });
  dynalite = await startDynalite();
  await createTable(dynalite.url, 'logs');
  aws = new AwsProxy(dynalite.url);
  await aws.start();
});
afterEach(async () => {
  aws.behavior = () => 'pass';
  for (const store of opened.splice(0)) await store.close();
});
afterAll(async () => {
  await aws.close();
  await dynalite.close();
});

const textOf = (stored: { readonly value: Uint8Array } | null): string => Buffer.from(stored?.value ?? []).toString();

/** Appends as the log does: after a conflict or an error, it reads the value to see whether the write took effect. */
async function append(store: Store, word: string): Promise<void> {
  for (;;) {
    try {
      const before = await store.get('tail');
      const text = textOf(before);
      if (text.split(' ').includes(word)) return;
      const value = Buffer.from(text === '' ? word : `${text} ${word}`);
      if ((await store.replace({ key: 'tail', value, version: before?.version ?? null })) !== null) return;
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
    }
  }
}

describe('DynamoDB failures', () => {
  it('stores every acknowledged write exactly once despite errors and lost responses', async () => {
    let count = 0;
    aws.behavior = ({ action }) => {
      count++;
      if (count % 11 === 0) return THROTTLED;
      if (count % 17 === 0) return { status: 500, body: { __type: 'com.amazonaws.dynamodb#InternalServerError' } };
      if (action === 'UpdateItem' && count % 5 === 0) return 'lost';
      return count % 29 === 0 ? { delayMs: 1_200 } : { delayMs: 2 };
    };
    const expected = [0, 1, 2, 3].map((client) => Array.from({ length: 6 }, (_, i) => `${client}:${i}`));
    await Promise.all(
      expected.map(async (clientWords) => {
        const store = await open();
        for (const word of clientWords) await append(store, word);
      }),
    );
    aws.behavior = () => 'pass';
    const found = textOf(await (await open()).get('tail')).split(' ');
    expect(found.toSorted()).toEqual(expected.flat().toSorted());
    for (const clientWords of expected) expect(found.filter((word) => clientWords.includes(word))).toEqual(clientWords);
  });

  it.each([
    ['throttles requests', THROTTLED, 'throttled', /raise its capacity/],
    ['does not respond', 'silent', 'unreachable', /request timed out/],
    ['loses a response, then throttles', 'lost first', 'unreachable', /requests are throttled/],
  ] as const)('reports the cause and recovers when DynamoDB %s', async (_what, behavior, kind, expected) => {
    const store = await open();
    let attempts = 0;
    aws.behavior = () => (behavior === 'lost first' ? (attempts++ === 0 ? 'lost' : THROTTLED) : behavior);
    await expect(store.put({ key: 'beat', value: Buffer.from('1') })).rejects.toMatchObject({
      kind,
      message: expect.stringMatching(expected),
    });
    aws.behavior = () => 'pass';
    await store.put({ key: 'beat', value: Buffer.from('2') });
    expect(textOf(await store.get('beat'))).toBe('2');
  });

  it('fails a watch while DynamoDB is unavailable, and delivers the missed change afterwards', async () => {
    const store = await open();
    const version = await store.replace({ key: 'followed', value: Buffer.from('1'), version: null });
    const { signal } = new AbortController();
    const following = store.watch('followed', version, signal)[Symbol.asyncIterator]();
    aws.behavior = () => ({ status: 503, body: { __type: 'com.amazon.coral.availability#ServiceUnavailable' } });
    await expect(following.next()).rejects.toMatchObject({ kind: 'unreachable' });
    aws.behavior = () => 'pass';
    await store.replace({ key: 'followed', value: Buffer.from('2'), version });
    let seen = '';
    for await (const stored of store.watch('followed', version, signal)) {
      seen = textOf(stored);
      break;
    }
    expect(seen).toBe('2');
  });

  it('retries the unprocessed items of a batch delete', async () => {
    const store = await open();
    const keys = Array.from({ length: 30 }, (_, i) => `log/${String(i).padStart(3, '0')}`);
    await Promise.all(keys.map((key) => store.put({ key, value: Buffer.from(key) })));
    let batches = 0;
    aws.behavior = ({ action, body }) => {
      if (action !== 'BatchWriteItem' || batches++ > 0) return 'pass';
      return { status: 200, body: { UnprocessedItems: (JSON.parse(body) as { RequestItems: object }).RequestItems } };
    };
    await store.remove({ from: 'log/', to: 'log0' });
    expect(await store.list({ from: 'log/', to: 'log0' })).toEqual([]);
    expect(batches).toBe(3);
  });

  it('works despite clock skew on the node', async () => {
    const aheadMs = 3_600_000;
    aws.behavior = ({ sentMs }) => {
      const now = new Date(Date.now() + aheadMs);
      if (Math.abs(now.getTime() - sentMs) < aheadMs / 2) return 'pass';
      const error = awsError('InvalidSignatureException', 'Signature expired', 'com.amazon.coral.service');
      return { ...error, headers: { date: now.toUTCString() } };
    };
    expect(await (await open()).get('clock')).toBeNull();
  });
});

describe('DynamoDB error messages', () => {
  it('explains how to create a missing table', async () => {
    const store = await open({ table: 'missing' });
    await expect(store.get('tail')).rejects.toMatchObject({
      kind: 'refused',
      message: expect.stringContaining('aws dynamodb create-table --region eu-west-1 --table-name missing '),
    });
  });

  it('names the missing IAM permission', async () => {
    const message =
      'User: arn:aws:iam::111122223333:user/lb is not authorized to perform: dynamodb:GetItem on resource: arn:aws:dynamodb:eu-west-1:111122223333:table/logs';
    aws.behavior = () => awsError('AccessDeniedException', message, 'com.amazon.coral.service');
    await expect((await open()).get('tail')).rejects.toMatchObject({
      kind: 'refused',
      message: expect.stringContaining(message),
    });
  });

  it('names the endpoint that is unreachable', async () => {
    const [port] = await freePorts(1);
    const endpoint = `http://127.0.0.1:${port}`;
    await expect((await open({ endpoint })).get('tail')).rejects.toMatchObject({
      kind: 'unreachable',
      message: expect.stringContaining(endpoint.replace('http://', '')),
    });
  });

  it('never includes credentials in an error', async () => {
    const canonical = "The Canonical String should have been 'POST\n/\nx-amz-security-token:secret-token'";
    aws.behavior = () => awsError('InvalidSignatureException', canonical, 'com.amazon.coral.service');
    const error: unknown = await (await open()).get('tail').catch((reason: unknown) => reason);
    expect(error).toMatchObject({ kind: 'refused', message: expect.stringContaining('InvalidSignatureException') });
    expect(inspect(error, { depth: null, showHidden: true })).not.toMatch(/AKIDTEST|secret/);
  });
});
