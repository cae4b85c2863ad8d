/**
 * Tests that backends are verified against the system CAs by default. A process reads them once, so each test spawns
 * one.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { skipWithout } from '../testing/index.ts';
import { ONE, TWO } from '../schema/testing/certificates.ts';

const CODE = `import { connect, createServer } from 'node:tls';
import { closeSync, openSync } from 'node:fs';
import { backendTlsContext } from ${JSON.stringify(new URL('./backend-tls.ts', import.meta.url).href)};
const server = createServer(${JSON.stringify({ cert: ONE.certPem, key: ONE.keyPem })}).listen(0, '127.0.0.1', () => {
  if (JSON.parse(process.argv[1]).afterShortage) {
    const open = [];
    try {
      for (;;) open.push(openSync('/dev/null'));
    } catch {
      backendTlsContext({});
    }
    for (const descriptor of open) closeSync(descriptor);
  }
  const secureContext = backendTlsContext(JSON.parse(process.argv[1]));
  const options = { secureContext, servername: 'one.example', rejectUnauthorized: false };
  const socket = connect(server.address().port, '127.0.0.1', options, () => process.exit(socket.authorized ? 10 : 11));
});`;

it.for([
  ['accepts a backend certificate signed by a system CA', ONE, {}, 10],
  ['trusts the system CAs after a first attempt without file descriptors', ONE, { afterShortage: true }, 10],
  ['rejects a backend certificate from an unknown CA', TWO, {}, 11],
  ['does not trust system CAs in place of a CA that has not been issued', ONE, { ca: { certPem: '' } }, 11],
] as const)('%s', ([, { certPem }, credentials, status], context) => {
  skipWithout(context, 'Linux');
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-ca-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'ca.pem'), certPem);
  const variable = 'ca' in credentials ? 'NODE_EXTRA_CA_CERTS' : 'SSL_CERT_FILE';
  const env = { ...process.env, [variable]: join(directory, 'ca.pem') };
  const args = ['--input-type=module', '-e', CODE, JSON.stringify(credentials)];
  expect(spawnSync('sh', ['-c', 'ulimit -n 256 && exec "$0" "$@"', process.execPath, ...args], { env }).status).toBe(
    status,
  );
});
