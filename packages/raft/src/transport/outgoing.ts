/** Dials a peer and performs the client side of the handshake. The result is a mutually authenticated connection. */
import { ByteReader, ByteWriter, FormatError } from '../codec/bytes.ts';
import { replicaName } from '../core/conf-change.ts';
import type { ReplicaId } from '../core/types.ts';
import { Connection } from './connection.ts';
import type { CloseCause } from './connection.ts';
import { FrameType } from './framing.ts';
import { NONCE_BYTES, proofMatches, prove, readChallenge, VERSION_MAX, VERSION_MIN, writeHello } from './handshake.ts';
import type { Challenge, Channel } from './handshake.ts';
import { FEATURES } from './identity.ts';
import type { LocalIdentity } from './identity.ts';
import { DIAL_TIMEOUT_MS } from './limits.ts';
import type { RefusalCode } from './options.ts';
import { isRefusalCode } from './refusals.ts';
import { certificateNames, dial, isCertificateError, isPermitted } from './tls.ts';

export interface DialTarget {
  readonly host: string;
  readonly port: number;
  readonly channel: Channel;
  /** The replica that is expected at this address, or '' to accept any. */
  readonly expected: ReplicaId | '';
}

/** A failed dial. `refused` is set if either side rejected the handshake. Otherwise `how` has the network error. */
export class DialError extends Error {
  readonly refused: RefusalCode | null;
  readonly how: CloseCause;

  constructor(refused: RefusalCode | null, how: CloseCause, detail = '') {
    super(`${refused ?? how}${detail === '' ? '' : `: ${detail}`}`);
    this.name = 'DialError';
    this.refused = refused;
    this.how = how;
  }
}

export interface Dialled {
  readonly connection: Connection;
  readonly peer: ReplicaId;
}

export interface PendingDial {
  readonly result: Promise<Dialled>;
  readonly cancel: () => void;
  /** Whether the expected peer has responded, so that only the last round trip remains. */
  readonly hasResponse: () => boolean;
}

interface DialCredentials {
  readonly secret: string;
  /** Dials without TLS although this node has certificates. */
  readonly isPlaintext: boolean;
}

/** Starts dialing a peer. */
export function dialPeer(local: LocalIdentity, target: DialTarget): PendingDial {
  const [first, ...untried] = local.secrets;
  let credentials: DialCredentials = { secret: first, isPlaintext: false };
  let attempt = new Attempt(local, target, credentials);
  const nextCredentials = ({ refused, how }: DialError): DialCredentials | null => {
    // A peer without TLS closes the connection when it receives a TLS handshake.
    if (local.allowsPlaintext && !credentials.isPlaintext && (how === 'reset' || how === 'peer-closed'))
      return { ...credentials, isPlaintext: true };
    // While a secret is being replaced, the peer may have only the other one.
    const secret = refused === 'BAD_SECRET' ? untried.shift() : undefined;
    return secret === undefined ? null : { secret, isPlaintext: credentials.isPlaintext && local.allowsPlaintext };
  };
  const retry = (error: DialError): Promise<Dialled> => {
    const next = nextCredentials(error);
    if (next === null) throw error;
    credentials = next;
    attempt = new Attempt(local, target, credentials);
    return attempt.result.catch(retry);
  };
  return {
    result: attempt.result.catch(retry),
    cancel: () => attempt.fail(null, 'local'),
    hasResponse: () => attempt.hasResponse,
  };
}

class Attempt {
  readonly result: Promise<Dialled>;
  readonly #local: LocalIdentity;
  readonly #target: DialTarget;
  readonly #tls: LocalIdentity['tls'];
  readonly #connection: Connection;
  readonly #timer: { cancel(): void };
  readonly #hello: Buffer;
  #challengeBytes: Buffer | null = null;
  #challenge: Challenge | null = null;
  #resolve: (dialled: Dialled) => void = () => undefined;
  #reject: (error: DialError) => void = () => undefined;
  #settled = false;

  constructor(local: LocalIdentity, target: DialTarget, { secret, isPlaintext }: DialCredentials) {
    this.#local = local;
    this.#target = target;
    this.#tls = local.tls;
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    const { clock, random } = local;
    const writer = new ByteWriter(256);
    writeHello(writer, {
      versionMin: VERSION_MIN,
      versionMax: VERSION_MAX,
      channel: target.channel,
      clusterName: local.clusterName,
      clusterId: local.clusterId,
      from: local.replica,
      to: target.expected,
      session: local.session,
      features: FEATURES,
      nonce: random.bytes(NONCE_BYTES),
      confIndex: local.confIndex,
      ...local.address,
    });
    this.#hello = writer.done();
    const socket = dial(target, isPlaintext ? undefined : local.tls, () => {
      this.#connection.send(FrameType.hello, (frame) => frame.raw(this.#hello));
    });
    // Registered before the connection's own error handler, which does not recognize certificate errors.
    socket.on('error', (error: NodeJS.ErrnoException) => {
      const code = error.code ?? '';
      if (local.tls && isCertificateError(code)) this.fail('BAD_CERTIFICATE', 'local', code);
    });
    this.#connection = new Connection(socket, clock, {
      onFrame: (type, payload) => this.#onFrame(type, payload),
      onClosed: (cause) => this.#settleClosed(cause),
    });
    this.#connection.secret = secret;
    this.#timer = clock.setTimer(clock.nowMs() + DIAL_TIMEOUT_MS, () => this.fail(null, 'unreachable'));
  }

  get hasResponse(): boolean {
    return this.#challenge !== null;
  }

  fail(refused: RefusalCode | null, cause: CloseCause, detail = ''): void {
    if (this.#settled) return;
    this.#settled = true;
    this.#timer.cancel();
    this.#connection.close('local');
    this.#reject(new DialError(refused, cause, detail));
  }

  #settleClosed(cause: CloseCause): void {
    this.fail(null, cause);
  }

  #onFrame(type: number, payload: Buffer): void {
    if (type === FrameType.refuse) {
      const reader = new ByteReader(payload);
      const code = reader.text();
      this.fail(isRefusalCode(code) ? code : 'PROTOCOL', 'local', 'reported by the peer');
    } else if (type === FrameType.challenge && this.#challenge === null) {
      this.#respondToChallenge(payload);
    } else if (type === FrameType.ready && this.#challenge !== null && this.#challengeBytes !== null) {
      this.#finish(payload, this.#challenge, this.#challengeBytes);
    } else {
      throw new FormatError(`frame ${type} during the handshake`);
    }
  }

  #respondToChallenge(payload: Buffer): void {
    const challenge = readChallenge(payload);
    const { clusterName, clusterId, tls } = this.#local;
    const { expected } = this.#target;
    if (challenge.clusterName !== clusterName) return this.fail('WRONG_CLUSTER', 'local', challenge.clusterName);
    if (clusterId !== '' && challenge.clusterId !== '' && challenge.clusterId !== clusterId) {
      return this.fail('WRONG_CLUSTER', 'local', `cluster id ${challenge.clusterId}`);
    }
    if (expected !== '' && challenge.replica !== expected) return this.fail('WRONG_PEER', 'local', challenge.replica);
    if (tls && !certificateNames(this.#connection.socket, replicaName(challenge.replica))) {
      return this.fail('BAD_CERTIFICATE', 'local', `its certificate is not for ${replicaName(challenge.replica)}`);
    }
    this.#challenge = challenge;
    this.#challengeBytes = Buffer.from(payload);
    const proof = prove(this.#connection.secret, 'client', this.#hello, this.#challengeBytes);
    this.#connection.send(FrameType.auth, (frame) => frame.raw(proof));
  }

  #finish(proof: Buffer, challenge: Challenge, challengeBytes: Buffer): void {
    if (!proofMatches(prove(this.#connection.secret, 'server', this.#hello, challengeBytes), proof)) {
      return this.fail('BAD_SECRET', 'local', 'wrong secret');
    }
    // A renewal checks only established connections, so this one would outlive the credentials that it used.
    const { secret, socket } = this.#connection;
    if (this.#tls !== this.#local.tls || !this.#local.secrets.includes(secret) || !isPermitted(this.#local, socket)) {
      return this.fail(null, 'local', 'the credentials were renewed');
    }
    if (this.#settled) return;
    this.#settled = true;
    this.#timer.cancel();
    // Ignore events until the owner installs its handlers. It can detect an early close with `connection.closed`.
    this.#connection.handlers = { onFrame: () => undefined, onClosed: () => undefined };
    this.#resolve({ connection: this.#connection, peer: challenge.replica });
  }
}
