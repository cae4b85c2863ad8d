/**
 * The server's side of one TLS connection: an `SSL`, which reads and writes its own socket. Results are those of
 * `TcpSocket`. After EAGAIN, `readWaitsFor` or `writeWaitsFor` is the event to wait for.
 */
import { constants } from 'node:os';
import { alpn, memoryBio, openssl, textAt } from './openssl.ts';
import { POLL } from './poller.ts';
import { Region } from './region.ts';
import { RESOURCE, type Resources } from './resources.ts';
import { libc, type TcpSocket, TRANSFER_BYTES } from './tcp-socket.ts';

const [FAILED, WANT_READ, WANT_WRITE, ZERO_RETURN, BIO_NOCLOSE, X509_V_OK] = [1, 2, 3, 6, 0, 0];
const { EAGAIN, EPROTO } = constants.errno;

interface Start {
  readonly socket: TcpSocket;
  readonly received: Buffer;
  readonly protocols: readonly string[];
}

export class TlsSession {
  readWaitsFor: number = POLL.readable;
  writeWaitsFor: number = POLL.writable;
  /** The negotiated ALPN protocol, or ''. */
  alpn = '';
  readonly #ssl = openssl();
  readonly #socket: TcpSocket;
  readonly #protocols: readonly string[];
  readonly #resources: Resources;
  readonly #slot: number;
  #address: bigint;
  /** False while OpenSSL reads the bytes that were received before the session began. */
  #readsSocket = false;
  #hasEnded = false;

  /** Use `TlsContext.accept`. */
  constructor(address: bigint, { socket, received, protocols }: Start, resources: Resources) {
    this.#address = address;
    this.#socket = socket;
    this.#protocols = protocols;
    this.#resources = resources;
    this.#slot = resources.add(RESOURCE.tlsSession, address);
    this.#ssl.SSL_set_bio(address, memoryBio(received), this.#ssl.BIO_new_socket(socket.fd, BIO_NOCLOSE));
  }

  /** OpenSSL keeps the descriptor's number, which belongs to another connection once the socket is closed. */
  get #live(): bigint {
    if (this.#address === 0n || this.#socket.fd < 0) throw new Error('the TLS session is closed');
    return this.#address;
  }

  /** Continues the handshake. Returns 1 when it is complete. After EAGAIN, wait for `readWaitsFor`. */
  handshake(): number {
    alpn.offered = this.#protocols;
    alpn.chosen = this.alpn;
    const result = this.#ssl.SSL_accept(this.#live);
    this.alpn = alpn.chosen;
    const outcome = this.#readOutcome(result);
    if (this.#readsSocket || outcome !== -EAGAIN || this.readWaitsFor !== POLL.readable) return outcome;
    this.#readsSocket = true;
    return this.#ssl.SSL_set_rfd(this.#live, this.#socket.fd) === 1 ? outcome : -EPROTO;
  }

  /** Decrypts at most one record into the input buffer. */
  read(start: number): number {
    const length = TRANSFER_BYTES - start;
    return this.#readOutcome(this.#ssl.SSL_read(this.#live, libc().input.at(start, length), length));
  }

  /** Whether OpenSSL holds received bytes, for which the socket will report no event. */
  hasPending(): boolean {
    return this.#ssl.SSL_has_pending(this.#live) === 1;
  }

  /** Like {@link hasPending}, but also true after close_notify, which the next read reports again. */
  hasBuffered(): boolean {
    return this.#hasEnded || this.hasPending();
  }

  /** Writes the start of the output buffer. The next write must begin with all bytes that this one did not take. */
  write(length: number): number {
    const { output } = libc();
    let start = 0;
    while (start < length) {
      const rest = length - start;
      const outcome = this.#writeOutcome(this.#ssl.SSL_write(this.#live, output.at(start, rest), rest));
      if (outcome < 0) return outcome === -EAGAIN && start > 0 ? start : outcome;
      start += outcome;
    }
    return start;
  }

  /** Sends close_notify. Returns false if it must be called again after `writeWaitsFor`. */
  shutdown(): boolean {
    const result = this.#ssl.SSL_shutdown(this.#live);
    return result >= 0 || this.#writeOutcome(result) !== -EAGAIN;
  }

  get protocol(): string {
    return textAt(this.#ssl.SSL_get_version(this.#live));
  }

  get cipher(): string {
    return textAt(this.#ssl.SSL_CIPHER_get_name(this.#ssl.SSL_get_current_cipher(this.#live)));
  }

  /** Returns the client's certificate as DER, or null if it sent none or it is not trusted. */
  verifiedCertificate(): Buffer | null {
    const ssl = this.#ssl;
    const certificate = ssl.SSL_get0_peer_certificate(this.#live);
    if (certificate === 0n || ssl.SSL_get_verify_result(this.#live) !== X509_V_OK) return null;
    const length = ssl.i2d_X509(certificate, null);
    if (length <= 0) return null;
    // The function takes a pointer to a pointer, which is stored before the destination.
    const region = new Region(8 + length);
    region.bytes.writeBigUInt64LE(region.at(8, length));
    return ssl.i2d_X509(certificate, region.at(0, 8)) === length ? region.bytes.subarray(8) : null;
  }

  /** Sends nothing, and leaves the socket open. */
  close(): void {
    const address = this.#address;
    if (address === 0n) return;
    this.#address = 0n;
    this.#resources.remove(this.#slot);
    this.#ssl.SSL_free(address);
  }

  #readOutcome(result: number): number {
    this.readWaitsFor = POLL.readable;
    if (result > 0) return result;
    const error = this.#errorOf(result, true);
    if (error === WANT_WRITE) this.readWaitsFor = POLL.writable;
    this.#hasEnded = error === ZERO_RETURN;
    if (this.#hasEnded) return 0;
    return error === WANT_READ || error === WANT_WRITE ? -EAGAIN : -EPROTO;
  }

  #writeOutcome(result: number): number {
    this.writeWaitsFor = POLL.writable;
    if (result > 0) return result;
    const error = this.#errorOf(result, false);
    if (error === WANT_READ) this.writeWaitsFor = POLL.readable;
    return error === WANT_READ || error === WANT_WRITE ? -EAGAIN : -EPROTO;
  }

  /**
   * The thread's error queue is shared with other connections and with Node.js, and any entry would turn "try again"
   * into a failure. Without the queue, a real failure is still reported as one, only not with its reason.
   */
  #errorOf(result: number, isRead: boolean): number {
    const hasEntry = this.#ssl.ERR_peek_error() !== 0n;
    if (hasEntry) this.#ssl.ERR_clear_error();
    const error = this.#ssl.SSL_get_error(this.#address, result);
    // If a failed read could not send its alert, OpenSSL asks to wait for the socket, and repeats that forever.
    return isRead && hasEntry && error === WANT_WRITE ? FAILED : error;
  }
}
