/** Tests how `.ci/run` gets the definitions of the Gateway API. A local server serves the real ones. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, globSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, expect, it } from 'vitest';
import { REPOSITORY } from '../harness/process.ts';

const DEFINITIONS = process.env['FLOTILLA_TEST_GATEWAY_API'] ?? '';
const ROUTES = 'gateway.networking.k8s.io_httproutes.yaml';

let parent: string;
let server: Server;
let requested: string[];
let served: Record<string, string | undefined>;

const definitionsIn = (cwd: string): Record<string, string> =>
  Object.fromEntries(globSync('gateway.*.yaml', { cwd }).map((name) => [name, readFileSync(join(cwd, name), 'utf8')]));

beforeEach(async ({ skip }) => {
  skip(DEFINITIONS === '', 'set FLOTILLA_TEST_GATEWAY_API to the output of .ci/gateway-api');
  parent = mkdtempSync(join(tmpdir(), 'flotilla-gateway-api-'));
  cpSync(join(REPOSITORY, '.ci'), join(parent, 'clone/.ci'), { recursive: true });
  [requested, served] = [[], definitionsIn(DEFINITIONS)];
  server = createServer(({ url = '' }, response) => {
    requested.push(basename(url));
    const body = served[basename(url)];
    response.writeHead(body === undefined ? 404 : 200).end(body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return () => {
    server.close();
    rmSync(parent, { recursive: true });
  };
});

/** Runs the script, and returns the directory that it prints. */
async function provide(more: NodeJS.ProcessEnv = {}): Promise<string> {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env = { PATH: process.env['PATH'], FLOTILLA_TEST_GATEWAY_API_URL: url, ...more };
  const { stdout } = await promisify(execFile)(join(parent, 'clone/.ci/gateway-api'), { env });
  return resolve(stdout.trim());
}

it('downloads all definitions in overlapping runs, and later only a damaged one', async () => {
  const [directory] = await Promise.all([provide(), provide()]);
  requested = [];
  writeFileSync(join(directory, ROUTES), 'damaged');
  expect(definitionsIn(await provide())).toEqual(served);
  expect(requested).toEqual([ROUTES]);
});

it.each([
  ['does not match its hash', 'kind: Other\n'],
  ['could not be downloaded', undefined],
])('fails and keeps no part of a definition that %s', async (message, body) => {
  served[ROUTES] = body;
  await expect(provide()).rejects.toMatchObject({
    stdout: '',
    stderr: expect.stringContaining(`${ROUTES} ${message}`),
  });
  expect(readdirSync(join(parent, 'clone/.tools'), { recursive: true }).join()).not.toMatch(/httproutes|partial/);
});

it('downloads nothing if the environment or a directory beside the clone provides the definitions', async () => {
  expect(await provide({ FLOTILLA_TEST_GATEWAY_API: parent })).toBe(parent);
  const shared = join(parent, 'shared/data/gateway-api');
  mkdirSync(shared, { recursive: true });
  expect(await provide()).toBe(shared);
  expect(requested).toEqual([]);
});
