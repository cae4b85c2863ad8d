/** Accepts plain or TLS wires in the current thread, as a listener does. */
import type { KeyPair } from '@flotilla/native';
import type { ProxyIo } from '@flotilla/shared';
import { peekServerName } from '../listeners/tls/peek-server-name.ts';
import { TlsAcceptor } from '../listeners/tls/tls-acceptor.ts';
import { TicketKey } from '../listeners/tls/tls-ticket-key.ts';
import { selectIo } from '../wire/io-loop.ts';
import { listenForWires, type WireServer } from '../wire/wire-server.ts';
import type { Wire } from '../wire/wire.ts';
import { assertIo, TEST_IO } from './io.ts';

const SETTINGS = {
  minVersion: '1.2',
  ciphers: ['TLS_AES_128_GCM_SHA256', 'ECDHE-ECDSA-AES128-GCM-SHA256', 'ECDHE-RSA-AES128-GCM-SHA256'],
  alpn: ['h2', 'http/1.1'],
  sessionIdContext: 'test',
  clientCa: '',
  requiresClientCertificate: false,
} as const;

interface Options {
  readonly port?: number | undefined;
  /** Turns TLS on. */
  readonly keyPair?: KeyPair | undefined;
  readonly io?: ProxyIo;
}

/** `alpn` is null for a plain connection. */
export async function listenOnLoopback(
  { port = 0, keyPair, io = TEST_IO }: Options,
  accepted: (wire: Wire, alpn: string | null) => void,
): Promise<WireServer> {
  assertIo(io, selectIo(io));
  const acceptor = keyPair === undefined ? null : new TlsAcceptor(SETTINGS, [keyPair]);
  const ticketKey = TicketKey.random();
  const server = await listenForWires(
    { host: '127.0.0.1', port, isBindAddress: true },
    {
      accepted(wire) {
        if (acceptor === null) accepted(wire, null);
        else peekServerName(wire, () => acceptor.accept(wire, ticketKey, ({ socket, alpn }) => accepted(socket, alpn)));
      },
      failed(error) {
        throw error;
      },
    },
  );
  return {
    port: server.port,
    acceptQueued: () => server.acceptQueued(),
    close() {
      server.close();
      acceptor?.close();
    },
  };
}
