/** Generates a client from the OpenAPI document with openapi-typescript, type-checks it, and runs it against a node. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import openapiTypescript, { astToString } from 'openapi-typescript';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { REPOSITORY } from '../harness/process.ts';

const PREAMBLE = `
import createClient from 'openapi-fetch';
import type { components, paths } from './api.js';
type Schemas = components['schemas'];
declare const process: { argv: string[] };
const client = createClient<paths>({ baseUrl: process.argv[2] });
const url = '/v1/pools/{pool}/backends/{name}';
const path = { pool: 'api', name: 'b1' };
`;

const COMPARE_AND_SWAP = `
const { data, response } = await client.GET(url, { params: { path } });
const backend: Schemas['Backend'] = data!;
const header = { 'If-Match': response.headers.get('ETag')! };
const query = { ifVersion: response.headers.get('X-Flotilla-Resource-Version')! };
const add = (name: string) =>
  client.PUT(url, {
    params: { path: { ...path, name }, header: { ...header, 'If-None-Match': '*', 'Idempotency-Key': name } },
    body: { address: backend.address },
  });
const halve = () => client.PATCH(url, { params: { path, query }, body: { weight: backend.weight / 2, tags: null } });
const results = [await add('first'), await add('second'), await halve(), await halve()];
const config = await client.GET('/v1/config');
results.push(await client.PUT('/v1/config', { params: { query: { dryRun: true } }, body: config.data! }));
console.log(results.map(({ data, error }) => error?.error.code ?? data?.changed).join());
`;

/** openapi-fetch allows unknown fields in a body whose type is not declared. */
const MISSPELLED = `
await client.PATCH(url, { params: { path }, body: { wieght: 1 } satisfies Schemas['BackendPatch'] });
await client.PATCH(url, { params: { path }, body: { state: 'draning' } });
await client.DELETE(url, { params: { path, query: { dryrun: true } } });
(await client.GET(url, { params: { path } })).data?.adress;
const pool: Schemas['PoolPatch'] = { health: { path: '/', intervallMs: 1 } };
const filter: Schemas['FilterInput'] = { type: 'compress', minByts: 1 };
`;

let directory: string;
let cluster: Cluster;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'flotilla-client-'));
  cluster = await Cluster.start({ nodes: 1, backends: 1 });
  const { body } = await cluster.nodes[0]!.call('GET', '/openapi.json');
  writeFileSync(join(directory, 'api.d.ts'), astToString(await openapiTypescript(body)));
  symlinkSync(join(REPOSITORY, 'test/node_modules'), join(directory, 'node_modules'));
});
afterAll(async () => {
  rmSync(directory, { recursive: true, force: true });
  await cluster?.[Symbol.asyncDispose]();
});

const run = async (...args: string[]) => (await promisify(execFile)(process.execPath, args, { cwd: directory })).stdout;

/** Saves the program and returns its type errors. */
function typeCheck(file: string, code: string): Promise<string> {
  writeFileSync(join(directory, file), `${PREAMBLE}${code}`);
  return run('node_modules/typescript/bin/tsc', '--strict', '--noEmit', '--module', 'nodenext', file).catch(
    (error: Error & { stdout: string }) => `${error.message}${error.stdout}`,
  );
}

it('compiles a generated client strictly, and compares and swaps with both kinds of condition', async () => {
  expect(await typeCheck('swap.mts', COMPARE_AND_SWAP)).toBe('');
  expect(await run('swap.mts', `http://${cluster.nodes[0]!.api}`)).toBe(
    'true,REVISION_MISMATCH,true,VERSION_MISMATCH,false\n',
  );
});

it('rejects misspelled fields of bodies, queries and responses at compile time', async () => {
  const errors = await typeCheck('misspelled.mts', MISSPELLED);
  for (const field of ['wieght', 'draning', 'dryrun', 'adress', 'intervallMs', 'minByts'])
    expect(errors).toContain(field);
});
