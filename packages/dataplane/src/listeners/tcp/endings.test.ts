/**
 * Tests each way in which either side can end a transfer through a real proxy thread. The other side must get all data
 * that has reached the proxy, and then see an abort as an abort and a normal end as a normal end.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { descriptorOf, isSending } from '@flotilla/native';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { TestAuthority } from '../../testing/certificates.ts';
import { BACKENDS, CLIENTS, type Party } from '../../testing/parties.ts';
import { poolSpec } from '../../testing/snapshots.ts';
import { StreamFixture } from '../../testing/stream-fixture.ts';
import { resetNow } from '../../wire/delivery.ts';

type Side = 'client' | 'backend';
type Way = keyof typeof WAYS;
interface Path {
  readonly client: keyof typeof CLIENTS;
  readonly backend: keyof typeof BACKENDS;
  readonly tls: boolean;
}

const PAIRS = [
  ['TCP', 'TCP'],
  ['WebSocket', 'WebSocket'],
  ['WebSocket', 'HTTP/2'],
  ['HTTP/2 WebSocket', 'WebSocket'],
  ['HTTP/1.0', 'chunked'],
  ['HTTP/1.1', 'close-delimited'],
  ['HTTP/1.1', 'Content-Length'],
  ['HTTP/1.1', 'HTTP/2'],
  ['HTTP/2', 'close-delimited'],
  ['HTTP/2', 'HTTP/2'],
] as const;
const PATHS = PAIRS.flatMap(([client, backend]) => [false, true].map((tls): Path => ({ client, backend, tls })));

const WAYS = {
  finishes: (party: Party) => party.finish(),
  aborts: (party: Party) => party.abort(),
  /** A FIN in the middle of a message, or the loss of a whole HTTP/2 connection. */
  disconnects: ({ socket, stream }: Party) => void (socket === stream ? socket.end() : resetNow(socket)),
};
const PHASES = ['before any content', 'after content', 'while its peer sends', 'while its peer does not read'] as const;

const proxy = new StreamFixture();
const keyPair = await (await TestAuthority.create('ca')).issue('a');
proxy.certificates = [{ name: 'a', ...keyPair }];
afterAll(() => proxy.close());

const until = (what: string, condition: () => unknown) => waitFor(what, () => Boolean(condition()), { everyMs: 1 });
const isTunnel = ({ client }: Path): boolean => client === 'TCP' || client.endsWith('WebSocket');
const isHttp2 = (protocol: string): boolean => protocol.startsWith('HTTP/2');

function waysOf(protocol: Path[Side]): Way[] {
  if (['TCP', 'WebSocket', 'close-delimited'].includes(protocol)) return ['finishes', 'aborts'];
  // These announce more content than they ever send.
  if (['HTTP/1.0', 'Content-Length'].includes(protocol)) return ['aborts', 'disconnects'];
  return ['finishes', 'aborts', 'disconnects'];
}

/** Returns once the backend has the client's connection or request. */
async function open({ client, backend, tls }: Path): Promise<Record<Side, Party>> {
  const options = { allowHalfOpen: true, noDelay: true };
  const secure = { cert: keyPair.certPem, key: keyPair.keyPem, ALPNProtocols: ['h2', 'http/1.1'] };
  const server = tls ? createTlsServer({ ...options, ...secure }) : createServer(options);
  const sockets: Socket[] = [];
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const accepted = once(server, tls ? 'secureConnection' : 'connection').then(([socket]): Promise<Party> => {
    sockets.push(socket);
    return BACKENDS[backend](socket);
  });
  proxy.pools = [];
  proxy.addPool('app', (server.address() as AddressInfo).port, {
    upstream: {
      ...poolSpec('').upstream,
      connectTimeoutMs: 60_000,
      protocol: isHttp2(backend) ? (tls ? 'h2' : 'h2c') : 'http1',
      tls: tls ? { verify: false, ca: null, serverName: null, clientCertificate: null } : null,
    },
  });
  const protocol = client === 'TCP' ? 'tcp' : tls ? 'https' : 'http';
  await proxy.apply({ protocol, ...(tls ? { tls: { certificates: ['a'] } } : {}) });
  const target = { ...options, host: '127.0.0.1', port: proxy.port };
  const alpn = isHttp2(client) ? { ALPNProtocols: ['h2'] } : {};
  const socket = tls ? connectTls({ ...target, ...alpn, rejectUnauthorized: false }) : connect(target);
  sockets.push(socket.setNoDelay());
  await once(socket, tls ? 'secureConnect' : 'connect');
  const party = await CLIENTS[client](socket);
  party.sendHead();
  return { client: party, backend: await accepted };
}

describe.each(PATHS)('$client client, $backend backend, TLS $tls', (path) => {
  beforeAll(() => proxy.reset());

  // The proxy does not deliver the rest of a canceled request, or of a failed HTTP/2 client connection.
  const mayDrop = (side: Side, way: Way) => side === 'client' && (!isTunnel(path) || way === 'disconnects');
  const rows = (['client', 'backend'] as const).flatMap((side) =>
    waysOf(path[side]).flatMap((way) =>
      (mayDrop(side, way) ? PHASES.slice(0, 2) : PHASES).map((phase) => [side, way, phase] as const),
    ),
  );

  test.each(rows)('passes on the data and the ending if the %s %s %s', async (side, way, phase) => {
    const { client, backend } = await open(path);
    const [ender, peer] = side === 'client' ? [client, backend] : [backend, client];
    backend.sendHead();
    if (path.client === 'TCP') backend.stream.write('greeting');
    await until('the start of the response', () => client.status > 0 || client.text !== '');

    let bytes = phase === 'before any content' ? 0 : 100;
    if (phase === 'while its peer sends') {
      ender.stream.pause();
      void peer.send();
      await until('the first data', () => ender.stream.readableLength > 0);
    } else if (phase === 'while its peer does not read') {
      peer.stream.pause();
      // More than the peer's buffers or its window take, and less than the proxy's.
      bytes = peer.stream === peer.socket ? 400_000 : 150_000;
    }
    if (bytes > 0) await ender.send(bytes);
    if (mayDrop(side, way)) await until('the content', () => peer.contentBytes === bytes);
    // A reset would discard what the sender's own kernel still holds. A small write leaves it at once.
    if (bytes > 100 && way !== 'finishes') await until('delivery', () => !isSending(descriptorOf(ender.socket)));
    WAYS[way](ender);
    // A round trip to the proxy's thread lets it see the ending first.
    await proxy.errors();
    peer.stream.resume();

    await until('the ending', () => peer.outcome);
    expect([peer.contentBytes, peer.outcome]).toEqual([bytes, way === 'finishes' ? 'complete' : 'aborted']);
    if (way !== 'finishes' || !isTunnel(path) || phase !== 'after content') return;
    await peer.send(bytes);
    peer.finish();
    await until('the end of the other direction', () => ender.outcome);
    expect([ender.contentBytes, ender.outcome]).toEqual([bytes, 'complete']);
  });

  const waysBeforeHead: Way[] = path.client === 'TCP' ? [] : ['aborts', 'disconnects'];
  test.each(waysBeforeHead)('responds with 502 if the backend %s before its head', async (way) => {
    const { client, backend } = await open(path);
    WAYS[way](backend);
    await until('the response', () => client.status);
    expect(client.status).toBe(502);
  });
});
