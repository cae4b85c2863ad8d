/**
 * Tests uploading listener certificates made by openssl: the warnings about a missing intermediate, and fixing the
 * chain. `openssl s_client` verifies the result each time.
 */
import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

const run = promisify(execFile);
const directory = mkdtempSync(join(tmpdir(), 'flotilla-chain-'));
const file = (name: string): string => join(directory, name);
let cluster: Cluster;

function openssl(...args: string[]): void {
  execFileSync('openssl', args, { cwd: directory, stdio: 'pipe' });
}

/** Creates `name.crt` and `name.key`, signed by `issuer`, or self-signed if it is null. */
function issue(name: string, issuer: string | null, days: number, extensions: string): void {
  writeFileSync(file(`${name}.ext`), extensions);
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', `${name}.key`];
  openssl('req', '-new', ...key, '-subj', `/CN=${name}`, '-out', `${name}.csr`);
  const signer =
    issuer === null
      ? ['-signkey', `${name}.key`]
      : ['-CA', `${issuer}.crt`, '-CAkey', `${issuer}.key`, '-CAcreateserial'];
  openssl(
    'x509',
    '-req',
    '-in',
    `${name}.csr`,
    ...signer,
    '-days',
    `${days}`,
    '-extfile',
    `${name}.ext`,
    '-out',
    `${name}.crt`,
  );
}

const CA = 'basicConstraints=critical,CA:true\nsubjectKeyIdentifier=hash\n';

beforeAll(async () => {
  issue('root', null, 900, CA);
  issue('intermediate', 'root', 400, `${CA}authorityKeyIdentifier=keyid\n`);
  issue('shop.example', 'intermediate', 90, 'subjectAltName=DNS:shop.example\nauthorityKeyIdentifier=keyid\n');
  issue('own.example', 'root', 90, 'subjectAltName=DNS:own.example\n');
  cluster = await Cluster.start({ nodes: 1, backends: 1 });
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true, force: true });
});

const certs = (...args: string[]) => flotilla(['certs', ...args, '--server', cluster.node('n1').api]);

/** Returns the verification result of a client that trusts only the root. */
async function verifyResult(): Promise<string> {
  const port = cluster.node('n1').webPort + 1;
  const client = run('openssl', [
    's_client',
    '-connect',
    `127.0.0.1:${port}`,
    '-servername',
    'shop.example',
    '-CAfile',
    file('root.crt'),
  ]);
  client.child.stdin?.end();
  const { stdout } = await client.catch((error: { stdout: string }) => error);
  return /Verify return code: (.*)/.exec(stdout)?.[1] ?? stdout;
}

it('warns of a missing intermediate in the command, status, list and metrics', async () => {
  const put = await certs('put', 'shop', file('shop.example.crt'), file('shop.example.key'));
  expect(put.code, put.stderr).toBe(0);
  expect(put.stdout).toMatch(/^revision \d+: certificate shop: shop\.example, valid /);
  expect(put.stderr).toContain(
    'warning: "CN=shop.example" comes without the certificate of its issuer "CN=intermediate"',
  );
  expect(put.stderr).toContain('No listener uses this certificate yet');
  const { call, api } = cluster.node('n1');
  const tls = { certificates: ['shop'] };
  const listener = { name: 'secure', port: 8081, protocol: 'https', tls, routes: [{ pool: 'api' }] };
  expect((await call('PUT', '/v1/listeners/secure?wait=all', { body: listener })).status).toBe(200);
  expect(await verifyResult()).toContain('unable to verify the first certificate');

  const advice = 'certificate of its issuer "CN=intermediate"';
  expect((await flotilla(['status', '--server', api])).stdout).toContain(
    `warning: the listener certificate shop comes without the ${advice}`,
  );
  const listed = await certs('list');
  expect(listed.stdout).toMatch(/shop +shop\.example +\d{4}-.* 89 +secure/);
  expect(listed.stderr).toContain(advice);
  expect((await call('GET', '/metrics')).body).toContain('flotilla_certificate_chain_complete{name="shop"} 0');
  const saved = file('config.yaml');
  writeFileSync(saved, (await flotilla(['get', 'config', '--server', api])).stdout);
  expect((await flotilla(['apply', '--dry-run', saved, '--server', api])).stderr).toContain(advice);
});

it('accepts a complete chain from several files in any order', async () => {
  const put = await certs('put', 'shop', file('shop.example.key'), file('intermediate.crt'), file('shop.example.crt'));
  expect([put.code, put.stderr]).toEqual([0, '']);
  await waitFor('openssl to agree', async () => (await verifyResult()) === '0 (ok)');
  const { call } = cluster.node('n1');
  expect((await call('GET', '/metrics')).body).toContain('flotilla_certificate_chain_complete{name="shop"} 1');
  expect((await call('GET', '/v1/status')).body.warnings).toEqual([]);
  expect((await certs('list')).stderr).toBe('');
});

it('accepts certificates of a private root that is known to the cluster', async () => {
  expect((await certs('put', 'corp', '--authority', file('root.crt'))).stderr).toBe('');
  await certs('put', 'own', file('own.example.crt'), file('own.example.key'));
  expect((await cluster.node('n1').call('GET', '/metrics')).body).toContain(
    'flotilla_certificate_chain_complete{name="own"} 1',
  );
});

it('rejects a mismatched or missing private key', async () => {
  const other = await certs('put', 'shop', file('shop.example.crt'), file('own.example.key'));
  expect(other.code).toBe(78);
  expect(other.stderr).toContain('is not the key of the first certificate');
  const none = await certs('put', 'shop', file('shop.example.crt'));
  expect(none.code).toBe(64);
  expect(none.stderr).toContain('no PEM private key found');
});
