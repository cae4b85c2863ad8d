/** What happens to a node when DynamoDB, or the way there, is not well. */
import { inspect } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Store } from '../port.ts';
import { StoreError } from '../port.ts';
import { openDynamo } from './open.ts';
import { Aws, awsError } from './testing/aws.ts';
import type { Dynalite } from './testing/dynalite.ts';
import { createTable, startDynalite } from './testing/dynalite.ts';

const THROTTLED = awsError(
  'ProvisionedThroughputExceededException',
  'The level of configured provisioned throughput for the table was exceeded.',
);

let dynalite: Dynalite;
let aws: Aws;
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
  aws = new Aws(dynalite.url);
  await aws.start();
});
afterEach(async () => {
  aws.fate = () => 'pass';
  for (const store of opened.splice(0)) await store.close();
});
afterAll(async () => {
  await aws.close();
  await dynalite.close();
});

const textOf = (stored: { readonly value: Uint8Array } | null): string => Buffer.from(stored?.value ?? []).toString();

/** As the log does it: after anything but a new version, only a look tells whose value is there. */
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

describe('DynamoDB that is not well', () => {
  it('keeps every acknowledged value, and each once', async () => {
    let count = 0;
    aws.fate = ({ action }) => {
      count++;
      if (count % 11 === 0) return THROTTLED;
      if (count % 17 === 0) return { status: 500, body: { __type: 'com.amazonaws.dynamodb#InternalServerError' } };
      if (action === 'UpdateItem' && count % 5 === 0) return 'lost';
      return count % 29 === 0 ? { delayMs: 1_200 } : { delayMs: 2 };
    };
    const words = [0, 1, 2, 3].map((client) => Array.from({ length: 6 }, (_, i) => `${client}:${i}`));
    await Promise.all(
      words.map(async (own) => {
        const store = await open();
        for (const word of own) await append(store, word);
      }),
    );
    aws.fate = () => 'pass';
    const found = textOf(await (await open()).get('tail')).split(' ');
    expect(found.toSorted()).toEqual(words.flat().toSorted());
    for (const own of words) expect(found.filter((word) => own.includes(word))).toEqual(own);
  });

  it.each([
    ['takes no more requests', THROTTLED, 'throttled', /raise its capacity/],
    ['is silent', 'silent', 'unreachable', /no answer in time/],
    ['takes a request, then throttles', 'lost first', 'unreachable', /takes no more requests/],
  ] as const)('fails with the cause, and recovers, when it %s', async (_what, fate, fault, words) => {
    const store = await open();
    let attempts = 0;
    aws.fate = () => (fate === 'lost first' ? (attempts++ === 0 ? 'lost' : THROTTLED) : fate);
    await expect(store.put({ key: 'beat', value: Buffer.from('1') })).rejects.toMatchObject({
      fault,
      message: expect.stringMatching(words),
    });
    aws.fate = () => 'pass';
    await store.put({ key: 'beat', value: Buffer.from('2') });
    expect(textOf(await store.get('beat'))).toBe('2');
  });

  it('tells followers that it is away, and goes on with what they missed', async () => {
    const store = await open();
    const version = await store.replace({ key: 'followed', value: Buffer.from('1'), version: null });
    const { signal } = new AbortController();
    const following = store.follow('followed', version, signal)[Symbol.asyncIterator]();
    aws.fate = () => ({ status: 503, body: { __type: 'com.amazon.coral.availability#ServiceUnavailable' } });
    await expect(following.next()).rejects.toMatchObject({ fault: 'unreachable' });
    aws.fate = () => 'pass';
    await store.replace({ key: 'followed', value: Buffer.from('2'), version });
    let seen = '';
    for await (const stored of store.follow('followed', version, signal)) {
      seen = textOf(stored);
      break;
    }
    expect(seen).toBe('2');
  });

  it('removes what a batch left over', async () => {
    const store = await open();
    const keys = Array.from({ length: 30 }, (_, i) => `log/${String(i).padStart(3, '0')}`);
    await Promise.all(keys.map((key) => store.put({ key, value: Buffer.from(key) })));
    let batches = 0;
    aws.fate = ({ action, body }) => {
      if (action !== 'BatchWriteItem' || batches++ > 0) return 'pass';
      return { status: 200, body: { UnprocessedItems: (JSON.parse(body) as { RequestItems: object }).RequestItems } };
    };
    await store.remove({ from: 'log/', to: 'log0' });
    expect(await store.list({ from: 'log/', to: 'log0' })).toEqual([]);
    expect(batches).toBe(3);
  });

  it('works with a wrong clock on the machine of the node', async () => {
    const aheadMs = 3_600_000;
    aws.fate = ({ sentMs }) => {
      const now = new Date(Date.now() + aheadMs);
      if (Math.abs(now.getTime() - sentMs) < aheadMs / 2) return 'pass';
      const error = awsError('InvalidSignatureException', 'Signature expired', 'com.amazon.coral.service');
      return { ...error, headers: { date: now.toUTCString() } };
    };
    expect(await (await open()).get('clock')).toBeNull();
  });
});

describe('the operator', () => {
  it('learns how to create a table that is missing', async () => {
    const store = await open({ table: 'missing' });
    await expect(store.get('tail')).rejects.toMatchObject({
      fault: 'refused',
      message: expect.stringContaining('aws dynamodb create-table --region eu-west-1 --table-name missing '),
    });
  });

  it('learns which right is missing', async () => {
    const said =
      'User: arn:aws:iam::111122223333:user/lb is not authorized to perform: dynamodb:GetItem on resource: arn:aws:dynamodb:eu-west-1:111122223333:table/logs';
    aws.fate = () => awsError('AccessDeniedException', said, 'com.amazon.coral.service');
    await expect((await open()).get('tail')).rejects.toMatchObject({
      fault: 'refused',
      message: expect.stringContaining(said),
    });
  });

  it('learns where nobody answers', async () => {
    const closed = new Aws('');
    await closed.start();
    const endpoint = closed.url;
    await closed.close();
    await expect((await open({ endpoint })).get('tail')).rejects.toMatchObject({
      fault: 'unreachable',
      message: expect.stringContaining(endpoint.replace('http://', '')),
    });
  });

  it('never sees credentials', async () => {
    const canonical = "The Canonical String should have been 'POST\n/\nx-amz-security-token:secret-token'";
    aws.fate = () => awsError('InvalidSignatureException', canonical, 'com.amazon.coral.service');
    const error: unknown = await (await open()).get('tail').catch((reason: unknown) => reason);
    expect(error).toMatchObject({ fault: 'refused', message: expect.stringContaining('InvalidSignatureException') });
    expect(inspect(error, { depth: null, showHidden: true })).not.toMatch(/AKIDTEST|secret/);
  });
});
