/**
 * Checks that secrets never leak. Gives a cluster tokens, the cluster secret, private keys and the encryption key, in
 * valid and invalid requests. Then searches for them in trace logs, API responses, errors, CLI output, history, audit
 * log, backups and data files.
 */
import { randomBytes } from 'node:crypto';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { apiOf } from '../harness/api.ts';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

const directory = mkdtempSync(join(tmpdir(), 'flotilla-secrets-'));
const TOKEN = `token-${randomBytes(12).toString('hex')}`;
const WRONG_TOKEN = `wrong-${randomBytes(12).toString('hex')}`;
const SECRET = `secret-${randomBytes(12).toString('hex')}`;
const KEY = randomBytes(32);
/** Returns the base64 lines of a PEM block, which are recognizable however the key is quoted. */
const linesOf = (pem: string): string[] => pem.split('\n').filter((line) => line !== '' && !line.startsWith('-----'));
const PLANTED: readonly string[] = [
  TOKEN,
  WRONG_TOKEN,
  SECRET,
  KEY.toString('base64'),
  KEY.toString('hex'),
  ...linesOf(CERTIFICATE_ONE.keyPem),
  ...linesOf(CERTIFICATE_TWO.keyPem),
];

/** Returns the indexes of the secrets in `content`, so that a test failure does not print the secrets. */
const secretsIn = (content: string | Buffer): number[] => {
  const bytes = Buffer.isBuffer(content) ? content : Buffer.from(content);
  return PLANTED.flatMap((secret, index) => (bytes.includes(secret) ? [index] : []));
};

const responses = new Map<string, string>();
let cluster: Cluster;

beforeAll(async () => {
  const keyFile = join(directory, 'key.txt');
  writeFileSync(keyFile, `${KEY.toString('base64')}\n`);
  const clusterSecretFile = join(directory, 'secret.txt');
  writeFileSync(clusterSecretFile, `${SECRET}\n`);
  const settings = { apiTokens: `admin@alice:${TOKEN}`, clusterSecretFile, keyFile, logLevel: 'trace' };
  cluster = await Cluster.start({ backends: 1, settings });
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true, force: true });
});

async function request(method: string, path: string, body?: unknown, token = TOKEN): Promise<number> {
  const node = cluster.nodes[responses.size % cluster.nodes.length]!;
  const call = apiOf(`http://${node.api}`, { authorization: `Bearer ${token}` });
  const response = await call(method, path, body === undefined ? {} : { body });
  responses.set(
    `${responses.size} ${method} ${path}: ${response.status}`,
    JSON.stringify([response.body, [...response.headers]]),
  );
  return response.status;
}

/** Accepts secrets in valid requests and rejects them in invalid ones. */
async function sendSecrets(): Promise<void> {
  expect(await request('PUT', '/v1/certificates/site?wait=all', CERTIFICATE_ONE)).toBe(200);
  expect(await request('PUT', '/v1/certificates/site?dryRun=true', CERTIFICATE_TWO)).toBe(200);
  expect(await request('PUT', '/v1/certificates/site', CERTIFICATE_TWO)).toBe(200);
  const { certPem, keyPem } = CERTIFICATE_ONE;
  const wrong: readonly (readonly [string, string, unknown])[] = [
    ['PUT', '/v1/certificates/site', { certPem: keyPem, keyPem: certPem }],
    ['PUT', '/v1/certificates/site', { certPem, keyPem: CERTIFICATE_TWO.keyPem }],
    ['PUT', '/v1/certificates/site', { certPem, keyPem, [keyPem]: keyPem }],
    ['PUT', '/v1/certificates/site', { certPem, keyPem: [keyPem] }],
    ['PUT', '/v1/config', { listeners: [], pools: [], certificates: [{ name: keyPem, certPem: '', keyPem }] }],
    ['PUT', '/v1/config', { certificates: keyPem }],
    ['PATCH', '/v1/certificates/site', { keyPem: keyPem.replace('PRIVATE', 'PUBLIC') }],
    ['PUT', '/v1/pools/api', { name: 'api', hash: keyPem, backends: [{ id: 'b1', address: keyPem }] }],
  ];
  for (const [method, path, body] of wrong) expect(await request(method, path, body), path).toBeGreaterThanOrEqual(400);
  expect(await request('GET', '/v1/config', undefined, WRONG_TOKEN)).toBe(401);
  expect(await request('POST', '/v1/config/rollback', { revision: TOKEN })).toBe(400);
}

/** Leaks no secret in any API response, including a backup with encrypted keys. */
async function searchResponses(): Promise<void> {
  const { paths } = (await cluster.nodes[0]!.call('GET', '/openapi.json')).body as {
    paths: Record<string, { get?: unknown }>;
  };
  const readable = Object.entries(paths).flatMap(([path, { get }]) => (get === undefined ? [] : [path]));
  const { body } = await apiOf(`http://${cluster.nodes[0]!.api}`, { authorization: `Bearer ${TOKEN}` })(
    'GET',
    '/v1/config/history',
  );
  const revisions = (body.items as { revision: number }[]).map(({ revision }) => revision);
  for (const path of readable) {
    if (path === '/v1/watch') continue;
    for (const revision of path.includes('{revision}') ? revisions : [0]) {
      const fills = { name: 'site', revision: String(revision), id: 'n1', pool: 'api' } as Record<string, string>;
      await request(
        'GET',
        path.replaceAll(/\{(\w+)\}/g, (_, name: string) => fills[name] ?? 'site'),
      );
    }
  }
  expect(await request('GET', '/v1/backup?secrets=true')).toBe(200);
  expect(readable.length).toBeGreaterThan(20);
  for (const [label, text] of responses) expect(secretsIn(text), label).toEqual([]);
}

/** Leaks no secret in CLI output. */
async function searchCliOutput(): Promise<void> {
  const server = cluster.nodes.map(({ api }) => api).join(',');
  const env = { FLOTILLA_SERVER: server, FLOTILLA_TOKEN: TOKEN };
  const file = join(directory, 'bad.yaml');
  writeFileSync(file, `certificates:\n  - name: site\n    keyPem: "${linesOf(CERTIFICATE_ONE.keyPem).join('')}\n  : ]`);
  const runs = [
    ['get', 'config'],
    ['history'],
    ['audit', '--output', 'json'],
    ['apply', '--yes', file],
    ['certs', 'reseal'],
    ['backup', '-'],
    ['node', '--node-id', 'n9', '--api-tokens', `root:${TOKEN}`, '--key', `${KEY.toString('hex')}00`],
  ];
  const codes: (number | null)[] = [];
  for (const args of runs) {
    const { code, stdout, stderr } = await flotilla(args, { env });
    codes.push(code);
    expect(secretsIn(stdout + stderr), args[0]).toEqual([]);
  }
  expect(codes).toEqual([0, 0, 0, 1, 0, 0, 78]);
}

/** Leaks no secret to the logs or the data directory. */
async function stopAndSearchLogsAndFiles(): Promise<void> {
  for (const { id, process } of cluster.nodes) {
    expect(process.isOutputTruncated, id).toBe(false);
    expect(secretsIn(process.output), id).toEqual([]);
  }
  await Promise.all(cluster.nodes.map(({ process }) => process.end()));
  const files = cluster.nodes.flatMap(({ id }) =>
    readdirSync(join(cluster.directory, id), { recursive: true, encoding: 'utf8' }).map((name) =>
      join(cluster.directory, id, name),
    ),
  );
  const regularFiles = files.filter((file) => statSync(file).isFile());
  expect(regularFiles.length).toBeGreaterThan(cluster.nodes.length);
  for (const file of regularFiles) expect(secretsIn(readFileSync(file)), file).toEqual([]);
  // Positive control: the search finds the token in the settings file.
  expect(secretsIn(readFileSync(cluster.nodes[0]!.settingsFile))).toEqual([0]);
}

/** Makes its data files private, even if other users could read them before. */
async function restartWithReadableFiles(): Promise<void> {
  const [node] = cluster.nodes as [ClusterNode];
  const data = join(cluster.directory, node.id);
  const readableByOthers = (): string[] =>
    ['', ...readdirSync(data, { recursive: true, encoding: 'utf8' })].filter(
      (name) => (statSync(join(data, name)).mode & 0o077) !== 0,
    );
  expect(readableByOthers()).toEqual([]);
  for (const name of ['', 'raft', 'raft/db', 'raft/identity.json']) chmodSync(join(data, name), 0o755);
  node.process.start();
  await node.process.waitForOutput('files of this node were readable by other users');
  expect(readableByOthers()).toEqual([]);
}

it('leaks none of the secrets that it was given to responses, CLI output, logs or files', async () => {
  await sendSecrets();
  await searchResponses();
  await searchCliOutput();
  await stopAndSearchLogsAndFiles();
  await restartWithReadableFiles();
});
