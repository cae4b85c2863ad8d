/** Opens a TLS connection to a backend, optionally sending a plaintext PROXY header before the handshake. */
import type { X509Certificate } from 'node:crypto';
import { connect, isIP, type Socket } from 'node:net';
import { constants } from 'node:os';
import { Duplex } from 'node:stream';
import { connect as connectTls, type ConnectionOptions, getCACertificates, TLSSocket } from 'node:tls';
import {
  altNamesError,
  type Resources,
  serverIdentityError,
  type TcpSocket,
  TlsClientContext,
  type TlsClientOptions,
} from '@flotilla/native';
import { isSocketPath } from '@flotilla/shared';
import {
  type BackendCredentials,
  backendTlsContext,
  certificatesOf,
  publicAuthorities,
  UnixSocket,
} from '@flotilla/shared/runtime';
import type { DialTarget } from './dial-lookup.ts';
import { countedAsBackend, dialNative, fail, refusedDial } from './dial-plain.ts';
import { fileBudget } from './file-budget.ts';
import { currentLoop } from './io-loop.ts';
import { keepReadingOnWriteError } from './keep-reading.ts';
import { NativeWire } from './native-wire.ts';
import { countRead } from './read-meter.ts';
import { keepAliveIfLasting } from './tcp-keepalive.ts';
import { throttleable } from './throttle.ts';
import { countedAsTls } from './tls-count.ts';
import type { DialedWire, Receiver, Wire } from './wire.ts';

const { EAGAIN } = constants.errno;

interface TlsOptions extends TlsClientOptions {
  readonly credentials: BackendCredentials;
  /** Called once TCP is connected. Its result is sent first, as Latin-1. */
  readonly preface: (() => string) | null;
}

const contexts = new WeakMap<BackendCredentials, TlsClientContext>();
const trustedCertificates = new WeakMap<object, readonly X509Certificate[]>();
const unusedContexts = new FinalizationRegistry<TlsClientContext>((context) => context.close());
/** Loading the public CAs takes tens of milliseconds, so all contexts share one copy. */
let publicContext: TlsClientContext | undefined;

/** The wire allows half-open. It emits `secureConnect` once the backend is verified, and otherwise `error`. */
export function dialTls(target: DialTarget, options: TlsOptions, receiver: Receiver): DialedWire {
  return fileBudget.admitsBackend() ? countedAsBackend(openTls(target, options, receiver)) : refusedDial();
}

function openTls(target: DialTarget, options: TlsOptions, receiver: Receiver): DialedWire {
  const loop = currentLoop();
  if (loop === null) return countedAsTls(throttleable(dialWithNode(target, options, receiver)));
  const wire = dialNative(loop, target, receiver);
  // These handshakes bypass the queue of `native-handshake.ts`, where a flood of clients would make them time out.
  const step = (): void => {
    let result: number;
    try {
      const { credentials, preface } = options;
      wire.tls ??= contextOf(credentials, loop.resources).connect(wire.socket as TcpSocket, options, preface?.() ?? '');
      result = wire.tls.handshake();
    } catch (error) {
      return fail(wire, error as Error);
    }
    if (result === -EAGAIN) return wire.waitFor(wire.tls.readWaitsFor, step);
    if (result <= 0) {
      const error = new Error('the TLS handshake failed');
      wire.destroy(error);
      // As with Node.js, this makes a backend that only closes the connection count as unreachable.
      if (result === 0) wire.emit('end');
      return wire.emit('error', error);
    }
    wire.start();
    if (!wire.destroyed) wire.emit('secureConnect');
  };
  wire.once('connect', step);
  return countedAsTls(wire);
}

/** Returns the negotiated ALPN protocol, or ''. */
export function negotiatedProtocol(wire: Wire): string {
  if (wire instanceof NativeWire) return wire.tls?.alpn ?? '';
  return (wire instanceof TLSSocket && wire.alpnProtocol) || '';
}

function contextOf(credentials: BackendCredentials, resources: Resources): TlsClientContext {
  return contexts.getOrInsertComputed(credentials, ({ ca, client }) => {
    const authorities =
      ca === undefined
        ? (publicContext ??= new TlsClientContext({ roots: publicAuthorities().join('\n') }, null, resources))
        : { anchors: ca.certPem };
    // A certificate that is still being ordered is empty.
    const context = new TlsClientContext(authorities, client?.certPem && client.keyPem ? client : null, resources);
    unusedContexts.register(credentials, context);
    return context;
  });
}

function dialWithNode(target: DialTarget, options: TlsOptions, receiver: Receiver): TLSSocket {
  const { name, altNames, alpn, resumption } = options;
  const settings: ConnectionOptions & { allowHalfOpen: true } = {
    allowHalfOpen: true,
    secureContext: backendTlsContext(options.credentials),
    rejectUnauthorized: options.verify,
    // Without SNI, Node.js would expect `localhost` on a socket that it is given.
    checkServerIdentity: (_host, certificate) =>
      altNames
        ? altNamesError(altNames, certificate)
        : serverIdentityError(name, certificate, () => possibleIssuers(socket, options.credentials)),
    ...(isIP(name) === 0 && { servername: name }),
    ...(alpn !== '' && { ALPNProtocols: [alpn] }),
    ...(resumption?.session && { session: resumption.session }),
  };
  const socket: TLSSocket = openSocket(target, settings, options.preface).setNoDelay(true);
  if (resumption !== undefined) socket.on('session', (session: Buffer) => (resumption.session = session));
  return socket.on('data', (chunk: Buffer) => {
    countRead(chunk.length);
    receiver.received(chunk, chunk.length);
  });
}

/** Returns the CAs that the backend sent and their trusted issuers, because Node.js hides the verified chain. */
function possibleIssuers(socket: TLSSocket, { ca }: BackendCredentials): Buffer[] {
  const trusted = trustedCertificates.getOrInsertComputed(ca ?? backendTlsContext({ ca, client: undefined }), () =>
    certificatesOf(ca?.certPem ?? getCACertificates('default').join('\n')),
  );
  const chain = new Set<X509Certificate>();
  for (let sent = socket.getPeerX509Certificate(); sent !== undefined; sent = sent.issuerCertificate) chain.add(sent);
  for (const certificate of chain) for (const issuer of trusted) if (certificate.checkIssued(issuer)) chain.add(issuer);
  return Array.from(chain, ({ raw }) => raw).slice(1);
}

function openSocket(target: DialTarget, options: ConnectionOptions, preface: (() => string) | null): TLSSocket {
  const isUnix = isSocketPath(target.host);
  if (preface === null && !isUnix) return keepAliveIfLasting(connectTls({ ...options, ...target }));
  const tcp = isUnix
    ? new UnixSocket(target, { allowHalfOpen: true })
    : keepAliveIfLasting(connect({ ...target, noDelay: true, allowHalfOpen: true }));
  // Register this before the TLS socket does, so that the preface precedes the ClientHello.
  if (preface !== null) tcp.once('connect', () => tcp.write(preface(), 'latin1'));
  // For a host name with several addresses, Node.js tries each with a new handle. The TLS socket would keep using the
  // first handle, which crashes the process, so hide the handle behind a stream. A Unix socket also replaces its handle.
  const isName = isIP(target.host) === 0;
  if (isName) keepReadingOnWriteError(tcp);
  const secured = connectTls({ ...options, socket: isName ? new SocketStream(tcp) : tcp });
  tcp.on('error', (error) => secured.destroy(error));
  return secured;
}

/** Wraps a socket as a plain stream that hides its handle and becomes ready once the socket is connected. */
class SocketStream extends Duplex {
  readonly #tcp: Socket;

  constructor(tcp: Socket) {
    super({ allowHalfOpen: true });
    this.#tcp = tcp;
    tcp.on('data', (chunk: Buffer) => {
      if (!this.push(chunk)) tcp.pause();
    });
    tcp.once('end', () => this.push(null));
    tcp.once('close', () => this.destroy());
  }

  override _construct(ready: (error?: Error | null) => void): void {
    this.#tcp.once('connect', () => ready());
  }

  override _read(): void {
    this.#tcp.resume();
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.#tcp.write(chunk, done);
  }

  override _final(done: (error?: Error | null) => void): void {
    this.#tcp.end(done);
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#tcp.destroy();
    done(error);
  }
}
