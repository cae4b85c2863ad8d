/**
 * Tests `flotilla certs`: issuing node certificates, and uploading listener certificates made by openssl, with and
 * without their intermediate. `openssl s_client` verifies the result of each upload.
 */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { checkCertificates } from '@flotilla/shared/runtime';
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

/** Warns of a missing intermediate in the command, status, list and metrics. */
async function uploadWithoutIntermediate(): Promise<void> {
  const put = await certs('put', 'shop', file('shop.example.crt'), file('shop.example.key'));
  expect(put.code, put.stderr).toBe(0);
  expect(put.stdout).toMatch(/^revision \d+: certificate shop: shop\.example, valid /);
  expect(put.stderr).toContain(
    'warning: "CN=shop.example" comes without the certificate of its issuer "CN=intermediate"',
  );
  expect(put.stderr).toContain('warning: no visitor gets this certificate, because no listener has it');
  const { call, api } = cluster.node('n1');
  const tls = { certificates: ['shop'] };
  const listener = { name: 'secure', port: 8081, protocol: 'https', tls, routes: [{ pool: 'api' }] };
  expect((await call('PUT', '/v1/listeners/secure?wait=all', { body: listener })).status).toBe(200);
  expect(await verifyResult()).toContain('unable to verify the first certificate');

  const advice = 'certificate of its issuer "CN=intermediate"';
  expect((await flotilla(['status', '--server', api])).stdout).toContain(
    `listener certificate shop comes without the ${advice}`,
  );
  const listed = await certs('list');
  expect(listed.stdout).toMatch(/shop +shop\.example +\d{4}-.* 89 +secure/);
  expect(listed.stderr).toContain(advice);
  expect((await call('GET', '/metrics')).body).toContain('flotilla_certificate_chain_complete{name="shop"} 0');
  const saved = file('config.yaml');
  writeFileSync(saved, (await flotilla(['get', 'config', '--server', api])).stdout);
  expect((await flotilla(['apply', '--dry-run', saved, '--server', api])).stderr).toContain(advice);
}

/** Accepts a complete chain from several files in any order. */
async function uploadCompleteChain(): Promise<void> {
  const put = await certs('put', 'shop', file('shop.example.key'), file('intermediate.crt'), file('shop.example.crt'));
  expect([put.code, put.stderr]).toEqual([0, '']);
  await waitFor('openssl to agree', async () => (await verifyResult()) === '0 (ok)');
  const { call } = cluster.node('n1');
  expect((await call('GET', '/metrics')).body).toContain('flotilla_certificate_chain_complete{name="shop"} 1');
  expect((await call('GET', '/v1/status')).body.warnings).toEqual([]);
  expect((await certs('list')).stderr).toBe('');
}

it('warns of a missing intermediate until the complete chain is uploaded', async () => {
  await uploadWithoutIntermediate();
  await uploadCompleteChain();
});

it('warns about a six-day certificate only in the last quarter of its lifetime', async () => {
  const { call } = cluster.node('n1');
  onTestFinished(async () => void (await call('DELETE', '/v1/certificates/short')));
  issue('short', null, 6, 'subjectAltName=DNS:short.example\n');
  const put = await certs('put', 'short', file('short.crt'), file('short.key'));
  expect([put.code, put.stderr]).toEqual([0, expect.not.stringContaining('expires')]);
  expect(JSON.stringify((await call('GET', '/v1/status')).body.warnings)).not.toContain('expires');

  const [certPem = '', keyPem = ''] = ['short.crt', 'short.key'].map((name) => readFileSync(file(name), 'utf8'));
  const warningMs = new X509Certificate(certPem).validToDate.getTime() - 36 * 3_600_000;
  expect((await call('GET', '/metrics')).body).toContain(
    `flotilla_certificate_warning_timestamp_seconds{use="listener",name="short"} ${warningMs / 1_000}`,
  );
  expect(checkCertificates([{ name: 'short', certPem, keyPem }], warningMs + 1).warnings).toMatchObject([
    { message: expect.stringContaining('expires on') },
  ]);
});

it('warns about a client certificate that OpenSSL refuses for that purpose, also when it replaces another', async () => {
  const { call } = cluster.node('n1');
  onTestFinished(async () => {
    for (const path of ['pools/mutual', 'certificates/client']) await call('DELETE', `/v1/${path}`);
  });
  const warns = async (path: string, body: object): Promise<boolean> => {
    const { warnings } = (await call('PUT', `/v1/${path}?dryRun=true`, { body })).body;
    return JSON.stringify(warnings).includes('not issued for client authentication');
  };
  const issueClient = (usage: string): object => {
    issue('client', 'root', 90, `subjectAltName=DNS:client.example\n${usage && `extendedKeyUsage=${usage}`}`);
    return { certPem: readFileSync(file('client.crt'), 'utf8'), keyPem: readFileSync(file('client.key'), 'utf8') };
  };
  const pool = { upstream: { tls: { clientCertificate: 'client' } } };
  await call('PUT', '/v1/certificates/client', { body: issueClient('serverAuth') });
  expect(await warns('pools/mutual', pool)).toBe(true);
  await call('PUT', '/v1/pools/mutual', { body: pool });
  for (const usage of ['serverAuth,clientAuth', '', 'serverAuth']) {
    const hasWarning = await warns('certificates/client', issueClient(usage));
    const verify = ['verify', '-purpose', 'sslclient', '-CAfile', file('root.crt'), file('client.crt')];
    expect(hasWarning, usage).toBe(spawnSync('openssl', verify).status !== 0);
  }
});

it('accepts certificates of a private root that is known to the cluster', async () => {
  onTestFinished(async () => {
    for (const name of ['own', 'corp']) await cluster.node('n1').call('DELETE', `/v1/certificates/${name}`);
  });
  expect((await certs('put', 'corp', '--authority', file('root.crt'))).stderr).toBe('');
  await certs('put', 'own', file('own.example.crt'), file('own.example.key'));
  expect((await cluster.node('n1').call('GET', '/metrics')).body).toContain(
    'flotilla_certificate_chain_complete{name="own"} 1',
  );
});

it('rejects a mismatched or missing private key, and a truncated certificate', async () => {
  const other = await certs('put', 'shop', file('shop.example.crt'), file('own.example.key'));
  expect(other.code).toBe(78);
  expect(other.stderr).toContain('is not the key of the first certificate');
  const none = await certs('put', 'shop', file('shop.example.crt'));
  expect(none.code).toBe(64);
  expect(none.stderr).toContain('no PEM private key found');
  writeFileSync(file('cut.crt'), '-----BEGIN CERTIFICATE-----\nMIIB');
  const cut = await certs('put', 'corp', '--authority', file('root.crt'), file('cut.crt'));
  expect([cut.code, cut.stderr]).toEqual([64, expect.stringContaining('incomplete or damaged')]);
});

describe('node certificates', () => {
  const [ours, theirs] = [file('ours'), file('theirs')];

  async function runOk(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await flotilla(['certs', ...args]);
    expect(code, stderr).toBe(0);
    return stdout;
  }

  beforeAll(async () => {
    for (const folder of [ours, theirs]) await runOk('init', '--dir', folder);
    for (const id of ['n1', 'n2', 'n3']) await runOk('issue', id, '--dir', ours, '--host', '127.0.0.1');
    await runOk('issue', 'n3', '--dir', theirs);
  });

  it('creates keys with mode 0600 and does not overwrite files without --force', async () => {
    for (const name of ['ca', 'n1']) expect(statSync(join(ours, `${name}-key.pem`)).mode & 0o777).toBe(0o600);
    const again = await flotilla(['certs', 'issue', 'n1', '--dir', ours]);
    expect(again.code).toBe(1);
    expect(again.stderr).toContain('--force');
    expect((await flotilla(['certs', 'init', '--dir', ours])).code).toBe(1);
    expect((await flotilla(['certs', 'issue', 'n9', '--dir', join(directory, 'none')])).stderr).toContain('certs init');
  });

  it('prints the TLS environment variables for an issued certificate', async () => {
    const printed = await runOk('issue', 'n9', '--dir', theirs, '--days', '1');
    const issued = (name: string): string => join(theirs, name);
    expect(printed.trim().split('\n')).toEqual([
      `FLOTILLA_TLS_CA=${issued('ca.pem')}`,
      `FLOTILLA_TLS_CERT=${issued('n9.pem')}`,
      `FLOTILLA_TLS_KEY=${issued('n9-key.pem')}`,
    ]);
  });

  it('shows the subject, names and trust status of certificates', async () => {
    const { items } = JSON.parse(await runOk('show', '--dir', ours, '--output', 'json')) as {
      items: { subject: string; names: string; isAuthority: boolean; trusted: boolean | null }[];
    };
    expect(items.map(({ subject }) => subject)).toEqual(['CN=flotilla cluster CA', 'CN=n1', 'CN=n2', 'CN=n3']);
    expect(items[1]).toMatchObject({ names: 'DNS:n1, IP Address:127.0.0.1', isAuthority: false, trusted: true });
    expect(await runOk('show', join(theirs, 'n3.pem'), '--dir', ours)).toContain('NOT signed by the CA');
  });
});
