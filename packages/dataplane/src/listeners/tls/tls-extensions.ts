/** Describes a terminated TLS connection in extensions (TLVs) of a PROXY v2 header (proxy-protocol.txt §2.2). */
import type { TlsIdentity } from '../../base/connection.ts';

const [ALPN, AUTHORITY, SSL, SSL_VERSION, SSL_CN, SSL_CIPHER] = [0x01, 0x02, 0x20, 0x21, 0x22, 0x23];
const [CLIENT_SSL, CLIENT_CERT_SESS] = [0x01, 0x04];
const TLV_HEAD_BYTES = 3;
/** No valid host name or common name is longer. Longer values are omitted, because receivers limit the header size. */
const VALUE_MAX_BYTES = 256;

/** Replaces what `received` states about TLS, which describes another connection, and keeps its other extensions. */
export function withTlsExtensions(received: Buffer, tls: TlsIdentity): Buffer {
  const kept: Buffer[] = [];
  for (let start = 0, end = 0; start < received.length; start = end) {
    end = start + TLV_HEAD_BYTES + received.readUInt16BE(start + 1);
    const type = received[start];
    if (type !== ALPN && type !== AUTHORITY && type !== SSL) kept.push(received.subarray(start, end));
  }
  const isVerified = tls.clientFingerprint !== '';
  const ssl = Buffer.concat([
    // The flags are followed by a 32-bit result, which is zero only for a verified client certificate.
    Buffer.of(isVerified ? CLIENT_SSL | CLIENT_CERT_SESS : CLIENT_SSL, 0, 0, 0, isVerified ? 0 : 1),
    textTlv(SSL_VERSION, tls.protocol),
    textTlv(SSL_CN, commonName(tls.clientSubject)),
    textTlv(SSL_CIPHER, tls.cipher),
  ]);
  return Buffer.concat([...kept, textTlv(ALPN, tls.alpn), textTlv(AUTHORITY, tls.serverName), tlv(SSL, ssl)]);
}

function tlv(type: number, value: Buffer): Buffer {
  return Buffer.concat([Buffer.of(type, value.length >> 8, value.length & 0xff), value]);
}

function textTlv(type: number, text: string): Buffer {
  const value = Buffer.from(text);
  return value.length === 0 || value.length > VALUE_MAX_BYTES ? Buffer.alloc(0) : tlv(type, value);
}

/**
 * Node.js separates the attributes of a subject with line breaks or ` + `, and escapes values as in RFC 2253. A name with
 * control characters is omitted, because a backend might cut it short at a NUL.
 */
function commonName(subject: string): string {
  const attribute = subject.split(/\n| \+ /).find((text) => text.startsWith('CN=')) ?? '';
  const escaped = attribute.slice('CN='.length);
  if (/\\[0-9A-F]{2}/.test(escaped.replaceAll('\\\\', ''))) return '';
  return escaped.replace(/\\(.)/g, '$1');
}
