/**
 * Accepts connections on the Raft port and authenticates them. Unauthenticated connections are limited in number, frame
 * size and duration, and only the fixed handshake fields are decoded.
 */
import type { Server, Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { admitPlaintext } from '@flotilla/shared/runtime';
import { ByteWriter, FormatError } from '../codec/bytes.ts';
import { replicaName } from '../core/conf-change.ts';
import type { ReplicaId } from '../core/types.ts';
import { Connection } from './connection.ts';
import { FrameType } from './framing.ts';
import { commonVersion, NONCE_BYTES, proofMatches, prove, readHello, writeChallenge } from './handshake.ts';
import type { Hello } from './handshake.ts';
import { FEATURES } from './identity.ts';
import type { LocalIdentity } from './identity.ts';
import { HANDSHAKE_TIMEOUT_MS, HANDSHAKES_MAX_COUNT } from './limits.ts';
import type { RefusalCode, TransportTls } from './options.ts';
import { certificateNames, isPermitted, listener, renewListener } from './tls.ts';

export interface IncomingHandlers {
  /** Called first after authentication, also if the peer expects another replica of this node. False rejects it. */
  screen(hello: Hello): boolean;
  /** Called after authentication. Returns null to accept the connection, or a code to reject it. */
  admit(hello: Hello): RefusalCode | null;
  /** Takes ownership of an accepted connection and handles all further frames. */
  accepted(connection: Connection, hello: Hello): void;
}

export class Incoming {
  readonly #local: LocalIdentity;
  readonly #handlers: IncomingHandlers;
  readonly #server: Server;
  /** Handshakes in progress, oldest first. */
  readonly #handshakes = new Set<PendingHandshake>();
  /** TCP connections that are still in their TLS handshake, by their endpoints. */
  readonly #securing = new Map<string, Socket>();

  constructor(local: LocalIdentity, handlers: IncomingHandlers) {
    this.#local = local;
    this.#handlers = handlers;
    this.#server = listener(local.tls, {
      onSocket: (socket) => this.#connected(socket),
      onRefused: (remote, reason) => local.refusals.note('BAD_CERTIFICATE', 'in', { peer: remote, detail: reason }),
    });
    if (!(this.#server instanceof TlsServer)) return;
    admitPlaintext(this.#server, () => local.allowsPlaintext);
    this.#server.prependListener('connection', (socket) => this.#trackUntilSecured(socket));
  }

  /** Starts listening and resolves with the bound port. */
  listen(host: string, port: number): Promise<number> {
    return new Promise((resolve, reject) => {
      // Remove the listeners left by a failed attempt.
      this.#server.removeAllListeners('listening').once('error', reject);
      this.#server.listen({ host, port }, () => {
        this.#server.off('error', reject);
        // An accept error, such as too many open files, must not crash the process. The next accept may succeed.
        this.#server.on('error', () => undefined);
        const address = this.#server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : port);
      });
    });
  }

  /** Also aborts pending handshakes, because their peers are verified with the previous CAs. */
  renew(tls: TransportTls): void {
    renewListener(this.#server, tls);
    this.#dropHandshakes();
  }

  /** Stops listening and aborts pending handshakes. Accepted connections are closed by their owners. */
  close(): Promise<void> {
    this.#dropHandshakes();
    return new Promise((resolve) => {
      if (!this.#server.listening) return resolve();
      this.#server.close(() => resolve());
    });
  }

  #dropHandshakes(): void {
    for (const socket of this.#securing.values()) socket.destroy();
    for (const handshake of [...this.#handshakes]) handshake.drop();
  }

  #trackUntilSecured(socket: Socket): void {
    const key = endpointsOf(socket);
    this.#securing.set(key, socket);
    socket.once('close', () => {
      if (this.#securing.get(key) === socket) this.#securing.delete(key);
    });
  }

  #connected(socket: Socket): void {
    this.#securing.delete(endpointsOf(socket));
    // Evict the oldest handshake. A legitimate peer completes it within milliseconds.
    if (this.#handshakes.size >= HANDSHAKES_MAX_COUNT) this.#handshakes.values().next().value?.drop();
    const handshake = new PendingHandshake(this.#local, this.#handlers, socket, () =>
      this.#handshakes.delete(handshake),
    );
    this.#handshakes.add(handshake);
  }
}

/** Node has no public link from a TLS socket to its TCP socket, but both have the same endpoints. */
function endpointsOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

class PendingHandshake {
  readonly #local: LocalIdentity;
  readonly #handlers: IncomingHandlers;
  readonly #connection: Connection;
  readonly #remote: string;
  readonly #timer: { cancel(): void };
  #onFinished: (() => void) | null;
  #hello: Hello | null = null;
  #helloBytes: Buffer = Buffer.alloc(0);
  #challengeBytes: Buffer = Buffer.alloc(0);

  // oxlint-disable-next-line max-params -- one caller, above
  constructor(local: LocalIdentity, handlers: IncomingHandlers, socket: Socket, onFinished: () => void) {
    this.#local = local;
    this.#handlers = handlers;
    this.#onFinished = onFinished;
    this.#remote = `${socket.remoteAddress}:${socket.remotePort}`;
    this.#timer = local.clock.setTimer(local.clock.nowMs() + HANDSHAKE_TIMEOUT_MS, () =>
      this.#connection.close('silent'),
    );
    this.#connection = new Connection(socket, local.clock, {
      onFrame: (type, payload) => this.#onFrame(type, payload),
      onClosed: (cause) => {
        this.#finish();
        if (cause === 'protocol') local.refusals.note('PROTOCOL', 'in', { peer: socket.remoteAddress ?? 'unknown' });
      },
    });
  }

  drop(): void {
    this.#connection.close('local');
  }

  #finish(): void {
    this.#timer.cancel();
    this.#onFinished?.();
    this.#onFinished = null;
  }

  #refuse(code: RefusalCode, peer: ReplicaId, detail: string): void {
    this.#local.refusals.note(code, 'in', { peer, detail: `${detail} (${this.#remote})` });
    this.#connection.send(FrameType.refuse, (frame) => frame.text(code));
    this.#connection.end();
  }

  #onFrame(type: number, payload: Buffer): void {
    if (type === FrameType.hello && this.#hello === null) this.#challenge(payload);
    else if (type === FrameType.auth && this.#hello !== null) this.#verify(this.#hello, payload);
    else throw new FormatError(`frame ${type} during the handshake`);
  }

  #mismatch(hello: Hello): { readonly code: RefusalCode; readonly detail: string } | null {
    const { clusterId, replica } = this.#local;
    if (hello.clusterId !== '' && clusterId !== '' && hello.clusterId !== clusterId)
      return { code: 'WRONG_CLUSTER', detail: `cluster id ${hello.clusterId}` };
    return hello.to === '' || hello.to === replica ? null : { code: 'WRONG_PEER', detail: `it expects ${hello.to}` };
  }

  #challenge(payload: Buffer): void {
    const hello = readHello(payload);
    const { clusterName, clusterId, replica, random } = this.#local;
    const version = commonVersion(hello);
    if (version === null) {
      return this.#refuse('VERSION', hello.from, `it supports versions ${hello.versionMin} to ${hello.versionMax}`);
    }
    if (hello.clusterName !== clusterName) return this.#refuse('WRONG_CLUSTER', hello.from, hello.clusterName);
    const mismatch = this.#mismatch(hello);
    if (mismatch !== null && replicaName(hello.to) !== replicaName(replica))
      return this.#refuse(mismatch.code, hello.from, mismatch.detail);
    // A peer that expects another replica of this node is evidence of a lost disk, but only once it has proved the
    // secret. It sends that proof only to the identity that it expects, and is refused afterwards.
    const identity = mismatch === null ? { clusterId, replica } : { clusterId: hello.clusterId, replica: hello.to };
    this.#hello = hello;
    this.#helloBytes = Buffer.from(payload);
    const writer = new ByteWriter(256);
    const nonce = random.bytes(NONCE_BYTES);
    writeChallenge(writer, { version, clusterName, ...identity, features: FEATURES, nonce });
    this.#challengeBytes = writer.done();
    this.#connection.send(FrameType.challenge, (frame) => frame.raw(this.#challengeBytes));
  }

  #verify(hello: Hello, proof: Buffer): void {
    const { secrets, tls, replica } = this.#local;
    if (!isPermitted(this.#local, this.#connection.socket)) return this.#refuse('PROTOCOL', hello.from, 'no TLS');
    const secret = secrets.find((each) =>
      proofMatches(prove(each, 'client', this.#helloBytes, this.#challengeBytes), proof),
    );
    if (secret === undefined) return this.#refuse('BAD_SECRET', hello.from, 'wrong secret');
    if (tls && !certificateNames(this.#connection.socket, replicaName(hello.from))) {
      return this.#refuse('BAD_CERTIFICATE', hello.from, `its certificate is not for ${replicaName(hello.from)}`);
    }
    if (hello.from === replica && hello.channel !== 'formation') {
      return this.#refuse('IDENTITY_IN_USE', hello.from, 'it has the identity of this node');
    }
    const isWelcome = this.#handlers.screen(hello);
    if (this.#connection.closed) return;
    const mismatch = this.#mismatch(hello);
    if (mismatch !== null) return this.#refuse(mismatch.code, hello.from, mismatch.detail);
    const refused = isWelcome ? this.#handlers.admit(hello) : 'BUSY';
    if (refused !== null) return this.#refuse(refused, hello.from, hello.channel);
    this.#finish();
    this.#connection.secret = secret;
    const ready = prove(secret, 'server', this.#helloBytes, this.#challengeBytes);
    this.#connection.send(FrameType.ready, (frame) => frame.raw(ready));
    this.#handlers.accepted(this.#connection, hello);
  }
}
