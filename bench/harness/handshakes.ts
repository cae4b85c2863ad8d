/**
 * Reports what kind of TLS handshakes wrk performs with a server. Their cost depends on the key exchange group and on
 * session resumption, and wrk prints neither, so a relay reads both from the unencrypted ServerHello (RFC 8446, 4.1.3).
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';

const SAMPLES = 10;
/** The record header, the handshake header, the version and the random value come before the session ID. */
const SESSION_ID_AT = 5 + 4 + 2 + 32;
const PRE_SHARED_KEY = 41;
const KEY_SHARE = 51;
const GROUPS: Readonly<Record<number, string>> = { 23: 'P-256', 24: 'P-384', 29: 'X25519', 4588: 'X25519MLKEM768' };
const CIPHERS: Readonly<Record<number, string>> = { 4865: 'AES-128-GCM', 4866: 'AES-256-GCM', 4867: 'ChaCha20' };

function describe(hello: Buffer): string {
  const cipherAt = SESSION_ID_AT + 1 + hello.readUInt8(SESSION_ID_AT);
  const end = cipherAt + 5 + hello.readUInt16BE(cipherAt + 3);
  const extensions = new Map<number, number>();
  for (let at = cipherAt + 5; at < end; at += 4 + hello.readUInt16BE(at + 2))
    extensions.set(hello.readUInt16BE(at), at + 4);
  const shareAt = extensions.get(KEY_SHARE);
  if (shareAt === undefined) return 'no TLS 1.3 key exchange';
  const [group, cipher] = [hello.readUInt16BE(shareAt), hello.readUInt16BE(cipherAt)];
  return `${extensions.has(PRE_SHARED_KEY) ? 'resumed' : 'full'}, ${GROUPS[group] ?? group}, ${CIPHERS[cipher] ?? cipher}`;
}

/** Returns the kinds of handshake that occur when wrk reconnects to a local port, such as `full, X25519, ChaCha20`. */
export async function observeHandshakes(port: number): Promise<string> {
  const hellos: Buffer[] = [];
  const relay = createServer({ noDelay: true }, (client) => {
    const server = connect({ port, host: '127.0.0.1', noDelay: true });
    server.once('data', (hello: Buffer) => hellos.push(hello));
    client.on('error', () => server.destroy());
    server.on('error', () => client.destroy());
    client.pipe(server).pipe(client);
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  const url = `https://localhost:${(relay.address() as AddressInfo).port}/`;
  const load = spawn('wrk', ['-t1', '-c1', '-d60', '-H', 'Connection: close', url], { stdio: 'ignore' });
  try {
    await waitFor('handshakes', () => hellos.length > SAMPLES);
  } finally {
    load.kill();
    relay.close();
  }
  // The first connection has no session to resume.
  return [...new Set(hellos.slice(1).map(describe))].join(' or ');
}
