/** The server's side of TLS. */
import { randomBytes } from 'node:crypto';
import { alpn, openssl, succeeded } from './openssl.ts';
import { Region } from './region.ts';
import type { Resources } from './resources.ts';
import type { TcpSocket } from './tcp-socket.ts';
import {
  forEachCertificate,
  type KeyPair,
  type Protocols,
  TlsContext,
  trust,
  useKeyPair,
  VERIFY_PEER,
} from './tls-context.ts';
import { TlsSession } from './tls-session.ts';

/** A name of 16 bytes, and 32 bytes each for HMAC and AES. */
export const TICKET_KEYS_BYTES = 80;

const CTRL = { mode: 33, ticketKeys: 59 } as const;
/** CIPHER_SERVER_PREFERENCE and NO_RENEGOTIATION. */
const OPTIONS = (1n << 22n) | (1n << 30n);
const MODE_NO_AUTO_CHAIN = 0x08n;
const VERIFY_FAIL_IF_NO_PEER_CERT = 2;

/** Overwrites the ticket keys in a context, which an open connection can keep alive long after they have expired. */
let unusedTicketKeys: Buffer | undefined;
let ticketKeysCopy: Region | undefined;

export interface TlsSettings extends Protocols {
  readonly alpn: readonly string[];
  /** At most 32 characters. A session resumes only where this is the same. */
  readonly sessionIdContext: string;
  /** PEM, or '' to request no client certificate. It may be an intermediate CA or a self-signed certificate. */
  readonly clientCa: string;
  readonly requiresClientCertificate: boolean;
}

export class TlsServerContext extends TlsContext {
  readonly #alpn: readonly string[];

  /** Takes one key pair per algorithm. Throws if OpenSSL rejects any part. */
  constructor(settings: TlsSettings, keyPairs: readonly KeyPair[], resources: Resources) {
    super(openssl().TLS_server_method(), settings, resources, (context) => {
      configure(context, settings);
      for (const keyPair of keyPairs) useKeyPair(context, keyPair);
      if (settings.clientCa !== '') verifyClients(context, settings);
    });
    this.#alpn = settings.alpn;
  }

  /** `received` is what has already been read from the socket. The session may outlive the context. */
  accept(socket: TcpSocket, received: Buffer, ticketKeys: Buffer): TlsSession {
    const start = { context: this.live, received, protocols: this.#alpn, ticketKeys };
    return new ServerSession(this.newSsl(), socket, start, this.resources);
  }
}

interface Start {
  /** The `SSL` keeps it alive. */
  readonly context: bigint;
  readonly received: Buffer;
  readonly protocols: readonly string[];
  readonly ticketKeys: Buffer;
}

class ServerSession extends TlsSession {
  /** Null once the handshake is complete. */
  #start: Start | null;
  #isFirstStep = true;

  constructor(address: bigint, socket: TcpSocket, start: Start, resources: Resources) {
    super(address, socket, start.received, resources);
    this.#start = start;
  }

  /** If a request has arrived with the client's Finished, the tickets share a packet with the response. */
  override handshake(): number {
    if (!this.#isFirstStep) this.socket.hold();
    this.#isFirstStep = false;
    const result = super.handshake();
    if (result <= 0 || !this.hasPending()) this.socket.release();
    return result;
  }

  protected step(address: bigint): number {
    if (this.#start === null) return 1;
    const { context, protocols, ticketKeys } = this.#start;
    alpn.offered = protocols;
    alpn.chosen = this.alpn;
    // OpenSSL takes ticket keys from the context, which is shared with handshakes that use other keys.
    setTicketKeys(context, ticketKeys);
    const result = openssl().SSL_accept(address);
    setTicketKeys(context, (unusedTicketKeys ??= randomBytes(TICKET_KEYS_BYTES)));
    if (result > 0) this.#start = null;
    this.alpn = alpn.chosen;
    return result;
  }
}

/** Sets the keys that encrypt session tickets. OpenSSL copies them, so one buffer serves all calls. */
function setTicketKeys(context: bigint, keys: Buffer): void {
  ticketKeysCopy ??= new Region(TICKET_KEYS_BYTES);
  ticketKeysCopy.bytes.set(keys);
  const address = ticketKeysCopy.at(0, keys.length);
  succeeded(openssl().SSL_CTX_ctrl(context, CTRL.ticketKeys, BigInt(keys.length), address), 'ticket keys');
}

function configure(context: bigint, settings: TlsSettings): void {
  const ssl = openssl();
  const { sessionIdContext: id } = settings;
  ssl.SSL_CTX_set_options(context, OPTIONS);
  // Without a CA, there is nothing to complete a chain from, and each handshake would try.
  if (settings.clientCa === '') ssl.SSL_CTX_ctrl(context, CTRL.mode, MODE_NO_AUTO_CHAIN, 0n);
  succeeded(ssl.SSL_CTX_set_session_id_context(context, id, id.length), 'session ID context');
  if (settings.alpn.length > 0) ssl.SSL_CTX_set_alpn_select_cb(context, ssl.onAlpn, null);
}

function verifyClients(context: bigint, { clientCa, requiresClientCertificate: isRequired }: TlsSettings): void {
  const ssl = openssl();
  trust(context, clientCa, true);
  forEachCertificate(clientCa, (ca) => ssl.SSL_CTX_add_client_CA(context, ca));
  if (isRequired) ssl.SSL_CTX_set_verify(context, VERIFY_PEER | VERIFY_FAIL_IF_NO_PEER_CERT, null);
  // The session still records that verification failed, and such a client has no identity.
  else ssl.SSL_CTX_set_verify(context, VERIFY_PEER, ssl.acceptAnyCertificate);
}
