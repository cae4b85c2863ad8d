/**
 * A key for TLS session tickets, in the layouts of both TLS servers. Both write a ticket as RFC 5077 §4 suggests: the
 * name of the key, an IV, the session in AES-CBC, and an HMAC-SHA-256 of all that. Their key sizes differ, so neither
 * resumes the sessions of the other.
 */
import { createDecipheriv, createHmac, hkdfSync, randomBytes, timingSafeEqual, X509Certificate } from 'node:crypto';
import { TICKET_KEYS_BYTES } from '@flotilla/native';
import { derElements } from '@flotilla/shared/runtime';

const [NAME_BYTES, IV_BYTES, MAC_BYTES] = [16, 16, 32];
/** A name, and 16 bytes each for HMAC and AES. */
const NODE_KEYS_BYTES = 48;
/** The DER tag of the peer's certificate in OpenSSL's `SSL_SESSION`. */
const PEER_TAG = 0xa3;

export class TicketKey {
  /** The name, the HMAC key and the AES key, for OpenSSL. */
  readonly native: Buffer;
  /** The same for `tls.Server`. */
  readonly node: Buffer;

  /** Keys with different scopes are unrelated. */
  constructor(secret: string | Buffer, scope: string) {
    const bytes = hkdfSync('sha256', secret, scope, 'session ticket keys', TICKET_KEYS_BYTES + NODE_KEYS_BYTES);
    this.native = Buffer.from(bytes, 0, TICKET_KEYS_BYTES);
    this.node = Buffer.from(bytes, TICKET_KEYS_BYTES);
  }

  /** Returns a key that no other handshake can use. */
  static random(): TicketKey {
    return new TicketKey(randomBytes(TICKET_KEYS_BYTES), '');
  }

  /** Whether the ticket has the name of this key, which does not prove that it is authentic. */
  matches(ticket: Buffer): boolean {
    return this.#layoutOf(ticket) !== undefined;
  }

  /** Returns when the session's client certificate expires. Infinity if it has none, or the ticket is not authentic. */
  certificateExpiryMs(ticket: Buffer): number {
    const session = this.#decrypt(ticket);
    const fields = session === null ? [] : derElements(session).flatMap(({ content }) => derElements(content));
    const peer = fields.find(({ tag }) => tag === PEER_TAG)?.content;
    return peer === undefined ? Infinity : new X509Certificate(peer).validToDate.getTime();
  }

  #layoutOf(ticket: Buffer): Buffer | undefined {
    if (ticket.length <= NAME_BYTES + IV_BYTES + MAC_BYTES) return undefined;
    return [this.native, this.node].find((keys) => keys.compare(ticket, 0, NAME_BYTES, 0, NAME_BYTES) === 0);
  }

  #decrypt(ticket: Buffer): Buffer | null {
    const keys = this.#layoutOf(ticket);
    if (keys === undefined) return null;
    const keyBytes = (keys.length - NAME_BYTES) / 2;
    const mac = createHmac('sha256', keys.subarray(NAME_BYTES, -keyBytes)).update(ticket.subarray(0, -MAC_BYTES));
    if (!timingSafeEqual(mac.digest(), ticket.subarray(-MAC_BYTES))) return null;
    const iv = ticket.subarray(NAME_BYTES, NAME_BYTES + IV_BYTES);
    const cipher = createDecipheriv(`aes-${8 * keyBytes}-cbc`, keys.subarray(-keyBytes), iv);
    return Buffer.concat([cipher.update(ticket.subarray(NAME_BYTES + IV_BYTES, -MAC_BYTES)), cipher.final()]);
  }
}
