/**
 * One side of a TLS connection: an `SSL`. Results are those of `TcpSocket`.
 *
 * OpenSSL writes to the socket itself, but reads from memory. Given the socket, it would not return for as long as the
 * peer keeps sending messages without application data, such as KeyUpdate.
 */
import { constants } from 'node:os';
import { memoryBio, openssl, textAt, toDer } from './openssl.ts';
import { POLL } from './poller.ts';
import { Region } from './region.ts';
import { RESOURCE, type Resources } from './resources.ts';
import { libc, resultOf, type TcpSocket, TRANSFER_BYTES } from './tcp-socket.ts';

const [FAILED, WANT_READ, WANT_WRITE, SYSCALL, ZERO_RETURN, BIO_NOCLOSE, X509_V_OK] = [1, 2, 3, 5, 6, 0, 0];
const BIO_CTRL_PENDING = 10;
const { EAGAIN, EPIPE, EPROTO } = constants.errno;
/** The most bytes that one call reads from the socket, which bounds its work. */
const RECEIVE_BYTES = 32_768;
const RECEIVE_SIZE = BigInt(RECEIVE_BYTES);
/** A memory BIO never shrinks, so it is replaced once it has held more than this. */
const RETAINED_MAX_BYTES = 4_096;

let ciphertext: Region | undefined;

export abstract class TlsSession {
  /** The event to wait for after a read or a handshake has returned EAGAIN. */
  readWaitsFor: number = POLL.readable;
  /** The negotiated ALPN protocol, or ''. */
  alpn = '';
  protected readonly socket: TcpSocket;
  /** The BIO of the socket. The `SSL` owns it. */
  protected readonly output: bigint;
  readonly #ssl = openssl();
  readonly #resources: Resources;
  readonly #slot: number;
  #address: bigint;
  /** The memory BIO from which the `SSL` reads. The `SSL` owns it. */
  #input: bigint;
  #isInputLarge = true;
  #hasPending = true;

  /** Takes ownership of the `SSL`. `received` is what has already been read from the socket. */
  constructor(address: bigint, socket: TcpSocket, received: Buffer, resources: Resources) {
    this.#address = address;
    this.socket = socket;
    this.#resources = resources;
    this.#slot = resources.add(RESOURCE.tlsSession, address);
    this.#input = memoryBio(received);
    this.output = this.#ssl.BIO_new_socket(socket.fd, BIO_NOCLOSE);
    this.#ssl.SSL_set_bio(address, this.#input, this.output);
  }

  /** OpenSSL keeps the descriptor's number, which belongs to another connection once the socket is closed. */
  protected get live(): bigint {
    if (this.#address === 0n || this.socket.fd < 0) throw new Error('the TLS session is closed');
    return this.#address;
  }

  /** Calls OpenSSL's handshake function, and returns its result. */
  protected abstract step(address: bigint): number;

  /** Continues the handshake. Returns 1 when it is complete. */
  handshake(): number {
    const address = this.live;
    const received = this.#hasPending ? 1 : this.#receive();
    if (received <= 0) return received;
    const result = this.step(address);
    // A certificate that failed verification leaves errors, which Node.js would report on its own sockets.
    if (result > 0) this.#ssl.ERR_clear_error();
    return this.#readOutcome(result);
  }

  /** Decrypts at most one record into the input buffer. */
  read(start: number): number {
    const address = this.live;
    const received = this.#hasPending ? 1 : this.#receive();
    if (received <= 0) return received;
    const length = TRANSFER_BYTES - start;
    return this.#readOutcome(this.#ssl.SSL_read(address, libc().input.at(start, length), length));
  }

  /** Whether the next read continues with bytes or a close_notify for which the socket will report no event. */
  hasPending(): boolean {
    return this.#hasPending;
  }

  /** Writes the start of the output buffer. The next write must begin with all bytes that this one did not take. */
  write(length: number): number {
    const { output } = libc();
    let start = 0;
    while (start < length) {
      const rest = length - start;
      const outcome = this.#writeOutcome(this.#ssl.SSL_write(this.live, output.at(start, rest), rest));
      this.socket.release();
      if (outcome < 0) return outcome === -EAGAIN && start > 0 ? start : outcome;
      start += outcome;
    }
    return start;
  }

  /** Sends close_notify. Returns false if it must be called again when the socket is writable. */
  shutdown(): boolean {
    const result = this.#ssl.SSL_shutdown(this.live);
    return result >= 0 || this.#writeOutcome(result) !== -EAGAIN;
  }

  /** The bytes that the kernel has accepted, including those of the handshake and the overhead of records. */
  get sentBytes(): number {
    return this.#address === 0n ? -1 : Number(this.#ssl.BIO_number_written(this.output));
  }

  get protocol(): string {
    return textAt(this.#ssl.SSL_get_version(this.live));
  }

  get cipher(): string {
    return textAt(this.#ssl.SSL_CIPHER_get_name(this.#ssl.SSL_get_current_cipher(this.live)));
  }

  /** Returns the peer's certificate as DER, or null if it sent none or it is not trusted. */
  verifiedCertificate(): Buffer | null {
    const ssl = this.#ssl;
    const certificate = ssl.SSL_get0_peer_certificate(this.live);
    if (certificate === 0n || ssl.SSL_get_verify_result(this.live) !== X509_V_OK) return null;
    return toDer(ssl.i2d_X509, certificate);
  }

  /** Sends nothing, and leaves the socket open. */
  close(): void {
    const address = this.#address;
    if (address === 0n) return;
    this.#address = 0n;
    this.#resources.remove(this.#slot);
    this.#ssl.SSL_free(address);
  }

  #receive(): number {
    const address = (ciphertext ??= new Region(RECEIVE_BYTES)).at(0, RECEIVE_BYTES);
    const count = resultOf(libc().read(this.socket.fd, address, RECEIVE_SIZE));
    if (count > RETAINED_MAX_BYTES) this.#isInputLarge = true;
    return count <= 0 || this.#ssl.BIO_write(this.#input, address, count) === count ? count : -EPROTO;
  }

  #readOutcome(result: number): number {
    const ssl = this.#ssl;
    const error = result > 0 ? null : this.#errorOf(result, true);
    this.readWaitsFor = error === WANT_WRITE ? POLL.writable : POLL.readable;
    this.#hasPending =
      error === null
        ? ssl.SSL_has_pending(this.#address) === 1 || ssl.BIO_ctrl(this.#input, BIO_CTRL_PENDING, 0n, 0n) > 0
        : error !== WANT_READ;
    if (this.#isInputLarge && !this.#hasPending) {
      this.#input = memoryBio(Buffer.alloc(0));
      ssl.SSL_set0_rbio(this.#address, this.#input);
      this.#isInputLarge = false;
    }
    if (error === null) return result;
    if (error === ZERO_RETURN) return 0;
    return error === WANT_READ || error === WANT_WRITE ? -EAGAIN : -EPROTO;
  }

  /** A write needs to read only in the middle of a renegotiation or of a fragmented KeyUpdate, which counts as a failure. */
  #writeOutcome(result: number): number {
    if (result > 0) return result;
    const errno = libc().errno[0];
    const error = this.#errorOf(result, false);
    if (error === WANT_WRITE) return -EAGAIN;
    return error === SYSCALL && errno === EPIPE ? -EPIPE : -EPROTO;
  }

  /**
   * The thread's error queue is shared with other connections and with Node.js, and any entry would turn "try again"
   * into a failure. Without the queue, a real failure is still reported as one, only not with its reason.
   */
  #errorOf(result: number, isRead: boolean): number {
    const hasEntry = this.#ssl.ERR_peek_error() !== 0n;
    if (hasEntry) this.#ssl.ERR_clear_error();
    const error = this.#ssl.SSL_get_error(this.#address, result);
    // Without the queue, a fatal alert looks like close_notify, except that it puts OpenSSL back into the handshake state.
    if (hasEntry && error === ZERO_RETURN && this.#ssl.SSL_in_init(this.#address) === 1) return FAILED;
    // If a failed read could not send its alert, OpenSSL asks to wait for the socket, and repeats that forever.
    return isRead && hasEntry && error === WANT_WRITE ? FAILED : error;
  }
}
