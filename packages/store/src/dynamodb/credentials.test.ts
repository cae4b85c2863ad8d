/** Tests where a node gets its AWS credentials, and that it picks up new ones without a restart. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { Server } from 'node:http';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import type { Store } from '../port.ts';
import { openDynamo } from './open.ts';
import { AwsProxy, awsError } from './testing/aws-proxy.ts';
import type { Dynalite } from './testing/dynalite.ts';
import { createTable, startDynalite } from './testing/dynalite.ts';

const folder = mkdtempSync(join(tmpdir(), 'flotilla-aws-'));
const file = join(folder, 'credentials');
let dynalite: Dynalite;
let aws: AwsProxy;
let store: Store | null = null;

/** Replaces all AWS environment variables, and disables the EC2 instance metadata service. */
function environment(values: Readonly<Record<string, string>>): void {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
  const none = join(folder, 'none');
  const files = { AWS_SHARED_CREDENTIALS_FILE: file, AWS_CONFIG_FILE: none };
  Object.assign(process.env, { AWS_EC2_METADATA_DISABLED: 'true', ...files, ...values });
}

async function open(region: string | null = 'eu-west-1'): Promise<Store> {
  store = await openDynamo({ table: 'logs', region, endpoint: aws.url, prefix: 'test' });
  return store;
}

beforeAll(async () => {
  environment({ AWS_ACCESS_KEY_ID: 'AKIDSETUP', AWS_SECRET_ACCESS_KEY: 'secret' });
  dynalite = await startDynalite();
  await createTable(dynalite.url, 'logs');
  aws = new AwsProxy(dynalite.url);
  await aws.start();
});
afterEach(async () => {
  await store?.close();
  aws.behavior = () => 'pass';
  rmSync(file, { force: true });
});
afterAll(async () => {
  await aws.close();
  await dynalite.close();
  rmSync(folder, { recursive: true });
});

const writeProfile = (key: string): void =>
  writeFileSync(file, `[balancer]\naws_access_key_id = ${key}\naws_secret_access_key = secret\n`);

it('uses the keys of a profile, and reloads them after they are rejected', async () => {
  writeProfile('AKIDOLD');
  environment({ AWS_PROFILE: 'balancer', AWS_REGION: 'eu-west-1' });
  const profiled = await open(null);
  expect(await profiled.get('tail')).toBeNull();
  expect(aws.requests.at(-1)?.accessKey).toBe('AKIDOLD');

  aws.behavior = ({ accessKey }) =>
    accessKey === 'AKIDNEW'
      ? 'pass'
      : awsError('UnrecognizedClientException', 'The security token is invalid.', 'com.amazon.coral.service');
  await expect(profiled.get('tail')).rejects.toMatchObject({ kind: 'refused' });
  writeProfile('AKIDNEW');
  await expect(profiled.get('tail')).rejects.toMatchObject({ kind: 'refused' });
  await expect.poll(() => profiled.get('tail').catch(() => 'refused')).toBeNull();
});

it('uses container credentials and refreshes them before they expire', async () => {
  // The SDK refreshes credentials that expire within five minutes.
  let [AccessKeyId, lifetimeMs] = ['ASIAOLD', 60_000];
  const role: Server = createServer((request, response) => {
    if (request.headers.authorization !== 'for the role') return void response.writeHead(403).end();
    const Expiration = new Date(Date.now() + lifetimeMs).toISOString();
    response.end(JSON.stringify({ AccessKeyId, SecretAccessKey: 'secret', Token: `of ${AccessKeyId}`, Expiration }));
  });
  await new Promise<void>((resolve) => void role.listen(0, '127.0.0.1', resolve));
  environment({
    AWS_CONTAINER_CREDENTIALS_FULL_URI: `http://127.0.0.1:${(role.address() as AddressInfo).port}/role`,
    AWS_CONTAINER_AUTHORIZATION_TOKEN: 'for the role',
  });
  const contained = await open();
  expect(await contained.get('tail')).toBeNull();
  expect(aws.requests.at(-1)).toMatchObject({ accessKey: 'ASIAOLD', token: 'of ASIAOLD' });
  [AccessKeyId, lifetimeMs] = ['ASIANEW', 3_600_000];
  await expect.poll(async () => (await contained.get('tail'), aws.requests.at(-1)?.accessKey)).toBe('ASIANEW');
  role.closeAllConnections();
  await new Promise((resolve) => void role.close(resolve));
});

it('reports missing credentials, and uses them once they appear', async () => {
  environment({ AWS_PROFILE: 'balancer' });
  const withoutCredentials = await open();
  await expect(withoutCredentials.get('tail')).rejects.toMatchObject({
    kind: 'refused',
    message: expect.stringContaining('found no AWS credentials'),
  });
  writeProfile('AKIDLATE');
  expect(await withoutCredentials.get('tail')).toBeNull();
});

it('explains how to set a missing region', async () => {
  environment({});
  await expect(open(null)).rejects.toMatchObject({
    kind: 'refused',
    message: expect.stringContaining('dynamodb://logs?region='),
  });
});
