/** The functions of the OpenSSL inside Node.js for TLS servers and clients, and the two callbacks that it needs. */
import { libcFunctions } from './libc.ts';
import { ADDRESS, Region } from './region.ts';

const [P, INT] = ['pointer', 'int32'] as const;
const [TLSEXT_ERR_OK, TLSEXT_ERR_ALERT_FATAL] = [0, 2];

const DEFINITIONS = {
  BIO_s_mem: { return: P },
  BIO_new: { arguments: [P], return: P },
  BIO_new_socket: { arguments: [INT, INT], return: P },
  BIO_write: { arguments: [ADDRESS, ADDRESS, INT], return: INT },
  BIO_ctrl: { arguments: [ADDRESS, INT, 'int64', ADDRESS], return: INT },
  BIO_number_written: { arguments: [P], return: 'uint64' },
  BIO_free: { arguments: [P], return: INT },
  ERR_clear_error: {},
  ERR_peek_error: { return: 'uint64' },
  ERR_reason_error_string: { arguments: ['uint64'], return: P },
  PEM_read_bio_X509_AUX: { arguments: [P, P, P, 'string'], return: P },
  PEM_read_bio_PrivateKey: { arguments: [P, P, P, 'string'], return: P },
  EVP_PKEY_free: { arguments: [P] },
  X509_free: { arguments: [P] },
  X509_STORE_add_cert: { arguments: [P, P], return: INT },
  X509_STORE_set_flags: { arguments: [P, 'uint64'], return: INT },
  i2d_X509: { arguments: [P, P], return: INT },
  i2d_SSL_SESSION: { arguments: [P, P], return: INT },
  d2i_SSL_SESSION: { arguments: [P, P, 'int64'], return: P },
  SSL_SESSION_is_resumable: { arguments: [P], return: INT },
  SSL_SESSION_free: { arguments: [P] },
  TLS_client_method: { return: P },
  TLS_server_method: { return: P },
  SSL_CTX_new: { arguments: [P], return: P },
  SSL_CTX_free: { arguments: [P] },
  SSL_CTX_ctrl: { arguments: [ADDRESS, INT, 'int64', ADDRESS], return: INT },
  SSL_CTX_set_options: { arguments: [P, 'uint64'], return: 'uint64' },
  SSL_CTX_set_cipher_list: { arguments: [P, 'string'], return: INT },
  SSL_CTX_set_ciphersuites: { arguments: [P, 'string'], return: INT },
  SSL_CTX_set_session_id_context: { arguments: [P, 'string', 'uint32'], return: INT },
  SSL_CTX_set_alpn_select_cb: { arguments: [P, P, P] },
  SSL_CTX_set_verify: { arguments: [P, INT, P] },
  SSL_CTX_get_cert_store: { arguments: [P], return: P },
  SSL_CTX_set1_cert_store: { arguments: [P, P] },
  SSL_CTX_add_client_CA: { arguments: [P, P], return: INT },
  SSL_CTX_use_certificate: { arguments: [P, P], return: INT },
  SSL_CTX_use_PrivateKey: { arguments: [P, P], return: INT },
  SSL_CTX_check_private_key: { arguments: [P], return: INT },
  SSL_new: { arguments: [P], return: P },
  SSL_free: { arguments: [P] },
  SSL_set_bio: { arguments: [P, P, P] },
  SSL_set0_rbio: { arguments: [P, P] },
  SSL_ctrl: { arguments: [P, INT, 'int64', P], return: INT },
  SSL_set_verify: { arguments: [P, INT, P] },
  SSL_set_alpn_protos: { arguments: [P, P, 'uint32'], return: INT },
  SSL_get0_alpn_selected: { arguments: [P, P, P] },
  SSL_set_session: { arguments: [P, P], return: INT },
  SSL_get_session: { arguments: [P], return: P },
  SSL_connect: { arguments: [P], return: INT },
  SSL_accept: { arguments: [ADDRESS], return: INT },
  SSL_read: { arguments: [ADDRESS, ADDRESS, INT], return: INT },
  SSL_write: { arguments: [ADDRESS, ADDRESS, INT], return: INT },
  SSL_shutdown: { arguments: [P], return: INT },
  SSL_in_init: { arguments: [P], return: INT },
  SSL_has_pending: { arguments: [ADDRESS], return: INT },
  SSL_get_error: { arguments: [P, INT], return: INT },
  SSL_get_version: { arguments: [P], return: P },
  SSL_get_current_cipher: { arguments: [P], return: P },
  SSL_CIPHER_get_name: { arguments: [P], return: P },
  SSL_get_verify_result: { arguments: [P], return: INT },
  SSL_get0_peer_certificate: { arguments: [P], return: P },
  SSL_get0_verified_chain: { arguments: [P], return: P },
  OPENSSL_sk_num: { arguments: [P], return: INT },
  OPENSSL_sk_value: { arguments: [P, INT], return: P },
} as const;

/** The ALPN state of the handshake that is running. Callbacks run only during `SSL_accept`. */
export const alpn = { offered: [] as readonly string[], chosen: '' };

/** Chooses by the server's preference, and fails without a common protocol (RFC 7301 §3.2). */
function selectProtocol(out: bigint, outLength: bigint, list: bigint, listLength: number): number {
  const ffi = process.getBuiltinModule('node:ffi');
  for (const protocol of alpn.offered)
    for (let at = 0; at < listLength; at += 1 + ffi.getUint8(list, at)) {
      if (!isNameAt(list, at, protocol)) continue;
      ffi.setUint64(out, 0, list + BigInt(at + 1));
      ffi.setUint8(outLength, 0, protocol.length);
      alpn.chosen = protocol;
      return TLSEXT_ERR_OK;
    }
  return TLSEXT_ERR_ALERT_FATAL;
}

/** OpenSSL has checked the lengths in the list. Reading single bytes is cheaper than creating a buffer. */
function isNameAt(list: bigint, at: number, name: string): boolean {
  const ffi = process.getBuiltinModule('node:ffi');
  let isSame = ffi.getUint8(list, at) === name.length;
  for (let index = 0; isSame && index < name.length; index++)
    isSame = ffi.getUint8(list, at + 1 + index) === name.charCodeAt(index);
  return isSame;
}

function load() {
  // The numbers of options and controls are those of OpenSSL 3.
  const functions = process.versions.openssl.startsWith('3.') ? libcFunctions(DEFINITIONS) : null;
  if (functions === null) return null;
  // The library object owns the callbacks.
  const library = new (process.getBuiltinModule('node:ffi').DynamicLibrary)(null);
  const onAlpn = library.registerCallback(
    { arguments: [P, P, P, P, 'uint32', P], return: INT },
    (...[, out, outLength, list, length]) =>
      selectProtocol(out as bigint, outLength as bigint, list as bigint, length as number),
  );
  const acceptAnyCertificate = library.registerCallback({ arguments: [INT, P], return: INT }, () => 1);
  return { ...functions, library, onAlpn, acceptAnyCertificate };
}

let loaded: ReturnType<typeof load> | undefined;

/** False if Node.js does not export OpenSSL 3. */
export const hasOpenssl = (): boolean => (loaded ??= load()) !== null;

export function openssl(): NonNullable<typeof loaded> {
  loaded ??= load();
  if (loaded === null) throw new Error('this needs a Node.js with node:ffi and OpenSSL 3');
  return loaded;
}

export const textAt = (address: bigint): string => process.getBuiltinModule('node:ffi').toString(address) ?? '';

/** Returns the result of a call that gives 0 or NULL on failure, or throws OpenSSL's reason. */
export function succeeded<T extends number | bigint>(result: T, what: string): T {
  if (result > 0) return result;
  const { ERR_clear_error: clear, ERR_peek_error: peek, ERR_reason_error_string: reasonOf } = openssl();
  const reason = textAt(reasonOf(peek()));
  clear();
  throw new Error(`${what}: ${reason || 'rejected by OpenSSL'}`);
}

/** Returns `length` bytes of memory after a pointer to them, which is the argument of the DER functions. */
export function derRegion(length: number): Region {
  const region = new Region(8 + length);
  region.bytes.writeBigUInt64LE(region.at(8, length));
  return region;
}

/** Encodes an object with its `i2d` function. Returns null on failure. */
export function toDer(encode: (object: bigint, out: bigint | null) => number, object: bigint): Buffer | null {
  const length = encode(object, null);
  if (length <= 0) return null;
  const region = derRegion(length);
  return encode(object, region.at(0, 8)) === length ? region.bytes.subarray(8) : null;
}

/** Returns a memory BIO with a copy of the bytes. The caller owns it. */
export function memoryBio(bytes: Buffer): bigint {
  const ssl = openssl();
  const bio = succeeded(ssl.BIO_new(ssl.BIO_s_mem()), 'cannot allocate a buffer');
  ssl.BIO_write(bio, bytes, bytes.length);
  return bio;
}
