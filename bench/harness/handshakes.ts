/**
 * Reports what kind of TLS handshakes a load generator performs with a server. Their cost depends on session
 * resumption and on the key exchange group. A relay reads both from the unencrypted ServerHello (RFC 8446, 4.1.3).
 */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo } from 'node:net';

/** The record header, the handshake header, the version and the random value come before the session ID. */
const SESSION_ID_AT = 5 + 4 + 2 + 32;
const PRE_SHARED_KEY = 41;
const KEY_SHARE = 51;
const GROUPS: Readonly<Record<number, string>> = { 23: 'P-256', 24: 'P-384', 29: 'X25519', 4588: 'X25519MLKEM768' };
const CIPHERS: Readonly<Record<number, string>> = { 4865: 'AES-128-GCM', 4866: 'AES-256-GCM', 4867: 'ChaCha20' };

function parse(hello: Buffer): { readonly resumed: boolean; readonly algorithms: string } {
  const cipherAt = SESSION_ID_AT + 1 + hello.readUInt8(SESSION_ID_AT);
  const end = cipherAt + 5 + hello.readUInt16BE(cipherAt + 3);
  const extensions = new Map<number, number>();
  for (let at = cipherAt + 5; at < end; at += 4 + hello.readUInt16BE(at + 2))
    extensions.set(hello.readUInt16BE(at), at + 4);
  const shareAt = extensions.get(KEY_SHARE);
  if (shareAt === undefined) throw new Error('a handshake had no TLS 1.3 key exchange');
  const [group, cipher] = [hello.readUInt16BE(shareAt), hello.readUInt16BE(cipherAt)];
  return {
    resumed: extensions.has(PRE_SHARED_KEY),
    algorithms: `${GROUPS[group] ?? group}, ${CIPHERS[cipher] ?? cipher}`,
  };
}

/**
 * Runs `load`, which must use one connection at a time, through a relay to a local port. Returns a description such as
 * `100 % resumed, X25519, AES-128-GCM`.
 */
export async function observeHandshakes(port: number, load: (url: string) => Promise<unknown>): Promise<string> {
  const hellos: Buffer[] = [];
  const relay = createServer({ noDelay: true }, (client) => {
    const server = connect({ port, host: '127.0.0.1', noDelay: true });
    server.once('data', (hello: Buffer) => hellos.push(hello));
    client.on('error', () => server.destroy());
    server.on('error', () => client.destroy());
    client.pipe(server).pipe(client);
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  try {
    await load(`https://localhost:${(relay.address() as AddressInfo).port}/`);
  } finally {
    relay.close();
  }
  // The first connection has no session to resume.
  const seen = hellos.slice(1).map(parse);
  const percent = (100 * seen.filter(({ resumed }) => resumed).length) / seen.length;
  return `${percent.toFixed(0)} % resumed, ${[...new Set(seen.map(({ algorithms }) => algorithms))].join(' or ')}`;
}
