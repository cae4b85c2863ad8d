/** Tests which certificates a proxy thread sends, and which client certificates give an identity. */
import { once } from 'node:events';
import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls';
import type { ListenerTls } from '@flotilla/shared';
import { freePorts } from '@flotilla/shared/testing';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestAuthority, type TestCertificate } from '../testing/certificates.ts';
import { startHttpBackend } from '../testing/http-backend.ts';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import { RawPeer } from '../testing/raw-tcp.ts';
import { backendSpec, listenerSpec, poolSpec, routingSnapshot } from '../testing/snapshots.ts';

const VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const;

let root: TestAuthority;
let chained: TestCertificate;
beforeAll(async () => {
  root = await TestAuthority.create('root');
  const intermediate = await root.issueAuthority('intermediate');
  const { certPem, keyPem } = await intermediate.issue('a.test');
  chained = { certPem: `${certPem}\n${intermediate.certPem}\n`, keyPem };
});

/** The backend responds with the headers that it received. */
async function start(clientCa: string | null): Promise<number> {
  const threads = startProxyThreads();
  onTestFinished(() => threads.close());
  const backend = await startHttpBackend('app', (request, response) => response.end(JSON.stringify(request.headers)));
  onTestFinished(() => backend.close());
  const [port = 0] = await freePorts(1);
  const tls: ListenerTls = { certificates: ['a'], clientCa, clientAuth: 'optional', minVersion: '1.2', alpn: [] };
  await threads.apply(
    routingSnapshot({
      certificates: [
        { name: 'a', ...chained },
        { name: 'root', certPem: root.certPem, keyPem: '' },
      ],
      listeners: [listenerSpec('secure', { port, protocol: 'https', tls })],
      pools: [poolSpec('app', { backends: [backendSpec('b1', { port: backend.port })] })],
    }),
  );
  return port;
}

function dial(port: number, options: ConnectionOptions): TLSSocket {
  const socket = connect({ host: '127.0.0.1', port, ca: root.certPem, servername: 'a.test', ...options });
  onTestFinished(() => void socket.destroy());
  return socket;
}

test.each([null, 'root'])('sends the intermediate certificate with the client CA %s', async (clientCa) => {
  const port = await start(clientCa);
  for (const maxVersion of VERSIONS) {
    const socket = dial(port, { maxVersion });
    await once(socket, 'secureConnect');
    expect(socket.getPeerCertificate(true).issuerCertificate.subject.CN).toBe('intermediate');
  }
});

test.each(VERSIONS)('only a trusted optional certificate gives an identity, also in resumed %s', async (maxVersion) => {
  const port = await start('root');
  const unknown = await TestAuthority.create('unknown');
  for (const authority of [root, unknown]) {
    const { certPem: cert, keyPem: key } = await authority.issue('alice');
    let session: Buffer | undefined;
    for (const isResumed of [false, true]) {
      const socket = dial(port, { maxVersion, ...(session === undefined ? { cert, key } : { session }) });
      socket.on('session', (ticket: Buffer) => (session = ticket));
      const peer = new RawPeer(socket);
      peer.send('GET / HTTP/1.1\r\nHost: a.test\r\n\r\n');
      const response = await peer.contains('}');
      expect([socket.isSessionReused(), response.includes('alice')]).toEqual([isResumed, authority === root]);
    }
  }
});
