/**
 * Completes TLS handshakes with one set of certificates and settings. Native wires use OpenSSL directly. Node.js sockets
 * use a `tls.Server` that never listens.
 */
import { constants, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createSecureContext, createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls';
import { type KeyPair, replaceSecureContext, TlsServerContext, type TlsSettings } from '@flotilla/native';
import { currentLoop, type IoLoop } from '../../wire/io-loop.ts';
import { startHandshake } from '../../wire/native-handshake.ts';
import { NativeWire } from '../../wire/native-wire.ts';
import { countedAsTls } from '../../wire/tls-count.ts';
import type { Wire } from '../../wire/wire.ts';
import type { TicketKey } from './tls-ticket-key.ts';

/** In effect disables the handshake timeout of `tls.Server`, because `TlsTermination` enforces the configured one. */
const NODE_HANDSHAKE_TIMEOUT_MS = 2 ** 31 - 1;

export interface Secured {
  readonly socket: Wire;
  /** '' if no protocol was negotiated. */
  readonly alpn: string;
  readonly protocol: string;
  readonly cipher: string;
  /** Undefined if the client sent no certificate, or one that no trusted CA signed. */
  readonly clientCertificate: X509Certificate | undefined;
}

type Done = (secured: Secured) => void;

export class TlsAcceptor {
  readonly #settings: TlsSettings;
  readonly #keyPairs: readonly KeyPair[];
  #context: TlsServerContext | null = null;
  /** A server has one ticket key, and is collected together with it. */
  readonly #servers = new WeakMap<TicketKey, Server>();
  /** The servers' handshakes by peer address, because a TLS socket does not expose its underlying socket. */
  readonly #pending = new Map<string, Done>();
  #isClosed = false;

  /** Throws if OpenSSL rejects a certificate or key. */
  constructor(settings: TlsSettings, keyPairs: readonly KeyPair[]) {
    this.#settings = settings;
    this.#keyPairs = keyPairs;
    const loop = currentLoop();
    if (loop === null) createSecureContext(this.#nodeOptions());
    else this.#context = this.#createContext(loop);
  }

  /** The wire must be paused, with its ClientHello unread. Calls `done` on success, and otherwise destroys the wire. */
  accept(wire: Wire, ticketKey: TicketKey, done: Done): void {
    countedAsTls(wire);
    if (wire instanceof NativeWire) return this.#acceptNative(wire, ticketKey, done);
    const key = peerKey(wire);
    this.#pending.set(key, done);
    wire.once('close', () => {
      if (this.#pending.get(key) === done) this.#pending.delete(key);
    });
    let server = this.#servers.get(ticketKey);
    if (server === undefined) this.#servers.set(ticketKey, (server = this.#createServer(ticketKey)));
    server.emit('connection', wire as Socket);
  }

  /** Frees OpenSSL's memory. Handshakes in progress continue, and late ones still work. */
  close(): void {
    this.#isClosed = true;
    this.#context?.close();
    this.#context = null;
  }

  #createContext({ resources }: IoLoop): TlsServerContext {
    return new TlsServerContext(this.#settings, this.#keyPairs, resources);
  }

  #acceptNative(socket: NativeWire, ticketKey: TicketKey, done: Done): void {
    try {
      this.#context ??= this.#createContext(socket.loop);
      startHandshake(socket, this.#context, ticketKey.native, (session) => {
        const { alpn, protocol, cipher } = session;
        const der = this.#settings.clientCa === '' ? null : session.verifiedCertificate();
        done({
          socket,
          alpn,
          protocol,
          cipher,
          clientCertificate: der === null ? undefined : new X509Certificate(der),
        });
      });
    } finally {
      if (this.#isClosed) this.close();
    }
  }

  #nodeOptions(): SecureContextOptions {
    const { ciphers, clientCa, minVersion, sessionIdContext } = this.#settings;
    return {
      cert: this.#keyPairs.map(({ certPem }) => certPem),
      key: this.#keyPairs.map(({ keyPem }) => keyPem),
      minVersion: `TLSv${minVersion}`,
      ciphers: ciphers.join(':'),
      honorCipherOrder: true,
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
      sessionIdContext,
      ...(clientCa === '' ? {} : { ca: clientCa, allowPartialTrustChain: true }),
    };
  }

  #createServer(ticketKey: TicketKey): Server {
    const { alpn, clientCa, requiresClientCertificate } = this.#settings;
    const options = { ...this.#nodeOptions(), ticketKeys: ticketKey.node };
    const server = createServer({
      ...options,
      allowHalfOpen: true,
      handshakeTimeout: NODE_HANDSHAKE_TIMEOUT_MS,
      ...(alpn.length > 0 ? { ALPNProtocols: [...alpn] } : {}),
      ...(clientCa === '' ? {} : { requestCert: true, rejectUnauthorized: requiresClientCertificate }),
    });
    // A server does not pass `allowPartialTrustChain` on to its context.
    if (clientCa !== '') replaceSecureContext(server, createSecureContext(options));
    server.on('secureConnection', (socket) => this.#secured(socket));
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    return server;
  }

  #secured(socket: TLSSocket): void {
    const key = peerKey(socket);
    const done = this.#pending.get(key);
    this.#pending.delete(key);
    socket.on('error', () => socket.destroy());
    // Node.js can reset only a plain socket. Closing without close_notify is the equivalent.
    socket.resetAndDestroy = () => socket.destroy();
    // This call also clears OpenSSL's error queue. An optional certificate with a wrong signature leaves an entry there,
    // which Node.js would report as an error of the socket.
    const certificate = socket.getPeerX509Certificate();
    const secured = {
      socket,
      alpn: socket.alpnProtocol || '',
      protocol: socket.getProtocol() ?? '',
      cipher: socket.getCipher().name,
      clientCertificate: socket.authorized ? certificate : undefined,
    };
    // OpenSSL is still processing the handshake, and destroying a resumed session now would crash the process.
    setImmediate(() => {
      if (done === undefined || socket.destroyed) return void socket.destroy();
      const hasEnded = socket.readableEnded;
      done(secured);
      // A client that ends right after its handshake has done so before the protocol handler could listen for it.
      if (hasEnded) socket.emit('end');
    });
  }
}

function peerKey(socket: Wire): string {
  return `${socket.remoteAddress}|${socket.remotePort}|${socket.localAddress}|${socket.localPort}`;
}
