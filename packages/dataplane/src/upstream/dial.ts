/**
 * Opens sockets to a backend: plain or TLS, with a PROXY header first where the pool wants one.
 */
import { isIP } from 'node:net';
import type { Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import type { BackendTls, UpstreamSpec } from '@flotilla/shared';
import { backendTlsContext } from '@flotilla/shared/runtime';
import type { ProxiedAddresses } from '../base/connection.ts';
import { FAULT } from '../http1/faults.ts';
import type { Fault } from '../http1/faults.ts';
import type { Certificates } from '../routing/certificate-store.ts';
import { dialPlain } from '../wire/dial-plain.ts';
import { dialTls } from '../wire/dial-tls.ts';
import { proxyHeader } from './proxy-header-out.ts';

export interface DialEvents {
  /** Whom a PROXY header before the handshake tells about; on a plain connection it leaves with the first request. Null: given up. */
  addresses(): ProxiedAddresses | null;
  /** After the handshake where there is one. */
  connected(): void;
  /** Lent for the call: what is kept is copied. */
  received(buffer: Buffer, length: number): void;
}

/** What it takes to reach backends of one pool; made once per configuration, not per connection. */
export class Dialer {
  readonly spec: UpstreamSpec;
  readonly context: SecureContext | null;
  /** The last TLS session with the backend, so that later handshakes are short. */
  #session: Buffer | undefined;

  constructor(spec: UpstreamSpec, context: SecureContext | null) {
    this.spec = spec;
    this.context = context;
  }

  dial(host: string, port: number, events: DialEvents): Socket {
    const { tls } = this.spec;
    if (tls === null || this.context === null) {
      const socket = dialPlain({ host, port }, (buffer, length) => events.received(buffer, length));
      socket.once('connect', () => events.connected());
      return socket;
    }
    return this.#dialSecure(tls, this.context, { host, port, events });
  }

  #dialSecure(
    tls: NonNullable<UpstreamSpec['tls']>,
    secureContext: SecureContext,
    target: { host: string; port: number; events: DialEvents },
  ): Socket {
    const { host, port, events } = target;
    const servername = tls.serverName ?? (isIP(host) === 0 ? host : undefined);
    const options = {
      secureContext,
      rejectUnauthorized: tls.verify,
      ALPNProtocols: [alpnOf(this.spec.protocol)],
      ...(servername === undefined ? {} : { servername }),
      ...(this.#session === undefined ? {} : { session: this.#session }),
    };
    const { proxyProtocol } = this.spec;
    const header = (): string => {
      const addresses = events.addresses();
      return proxyProtocol === 'none' || addresses === null ? '' : proxyHeader(proxyProtocol, addresses);
    };
    const socket = dialTls({ host, port }, options, proxyProtocol === 'none' ? null : header);
    socket.setNoDelay(true);
    socket.on('session', (session: Buffer) => (this.#session = session));
    socket.on('data', (chunk: Buffer) => events.received(chunk, chunk.length));
    socket.once('secureConnect', () => events.connected());
    return socket;
  }
}

function alpnOf(protocol: UpstreamSpec['protocol']): string {
  switch (protocol) {
    case 'h2':
      return 'h2';
    // h2c is never dialled here: it is without TLS.
    case 'h2c':
    case 'http1':
      return 'http/1.1';
  }
}

/** The same object as long as the certificates that `tls` names are unchanged. */
export function secureContext(tls: BackendTls, certificates: Certificates): SecureContext {
  return backendTlsContext({ ca: certificates.get(tls.ca), client: certificates.get(tls.clientCertificate) });
}

/** What an error before the connection was usable means. */
export function connectFault(error: NodeJS.ErrnoException, spec: UpstreamSpec): Fault {
  // Of several addresses none answered: one error for each.
  const isTcp = error.syscall === 'connect' || error.syscall === 'getaddrinfo' || error instanceof AggregateError;
  return spec.tls !== null && !isTcp ? FAULT.tlsFailure : FAULT.connectFailure;
}
