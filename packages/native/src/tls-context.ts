/** The certificates and settings that TLS connections share: an `SSL_CTX`. */
import { memoryBio, openssl, succeeded } from './openssl.ts';
import { RESOURCE, type Resources } from './resources.ts';

const CTRL = { mode: 33, readAhead: 41, cacheMode: 44, chainCert: 89, minVersion: 123 } as const;
const VERSIONS = { '1.2': 0x303n, '1.3': 0x304n } as const;
const OP_NO_COMPRESSION = 1n << 17n;
/** ENABLE_PARTIAL_WRITE, ACCEPT_MOVING_WRITE_BUFFER, and RELEASE_BUFFERS, which saves 34 KiB per idle connection. */
const MODES = 0x01n | 0x02n | 0x10n;
const V_FLAG_PARTIAL_CHAIN = 0x80000n;
export const VERIFY_PEER = 1;
/** The low bits of the error with which the PEM reader reports the end of its input. */
const [REASON_MASK, PEM_R_NO_START_LINE] = [0x7fffffn, 108n];

export interface Protocols {
  readonly minVersion: keyof typeof VERSIONS;
  /** OpenSSL's names, in the order of preference. */
  readonly ciphers: readonly string[];
}

export interface KeyPair {
  /** The certificate, followed by its chain. */
  readonly certPem: string;
  readonly keyPem: string;
}

export abstract class TlsContext {
  protected readonly resources: Resources;
  readonly #slot: number;
  #address: bigint;

  /** `setUp` adds what is specific to servers or clients. */
  constructor(method: bigint, protocols: Protocols, resources: Resources, setUp: (context: bigint) => void) {
    this.resources = resources;
    this.#address = succeeded(openssl().SSL_CTX_new(method), 'cannot create a context');
    this.#slot = resources.add(RESOURCE.tlsContext, this.#address);
    try {
      configure(this.#address, protocols);
      setUp(this.#address);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  protected get live(): bigint {
    if (this.#address === 0n) throw new Error('the TLS context is closed');
    return this.#address;
  }

  protected newSsl(): bigint {
    return succeeded(openssl().SSL_new(this.live), 'cannot create a session');
  }

  close(): void {
    const address = this.#address;
    if (address === 0n) return;
    this.#address = 0n;
    this.resources.remove(this.#slot);
    openssl().SSL_CTX_free(address);
  }
}

function configure(context: bigint, { ciphers, minVersion }: Protocols): void {
  const ssl = openssl();
  const list = (isTls13: boolean): string => ciphers.filter((name) => name.startsWith('TLS_') === isTls13).join(':');
  ssl.SSL_CTX_set_options(context, OP_NO_COMPRESSION);
  ssl.SSL_CTX_ctrl(context, CTRL.mode, MODES, 0n);
  ssl.SSL_CTX_ctrl(context, CTRL.readAhead, 1n, 0n);
  // A server keeps sessions only in tickets, so that any thread of any node can resume them.
  ssl.SSL_CTX_ctrl(context, CTRL.cacheMode, 0n, 0n);
  succeeded(ssl.SSL_CTX_ctrl(context, CTRL.minVersion, VERSIONS[minVersion], 0n), 'minimum version');
  succeeded(ssl.SSL_CTX_set_ciphersuites(context, list(true)), 'cipher suites');
  succeeded(ssl.SSL_CTX_set_cipher_list(context, list(false)), 'ciphers');
}

export function useKeyPair(context: bigint, { certPem, keyPem }: KeyPair): void {
  const ssl = openssl();
  forEachCertificate(certPem, (certificate, isFirst) =>
    isFirst
      ? ssl.SSL_CTX_use_certificate(context, certificate)
      : ssl.SSL_CTX_ctrl(context, CTRL.chainCert, 1n, certificate),
  );
  const bio = memoryBio(Buffer.from(keyPem));
  // Without the empty passphrase, OpenSSL would prompt on the terminal for an encrypted key.
  const key = ssl.PEM_read_bio_PrivateKey(bio, null, null, '');
  ssl.BIO_free(bio);
  const result = ssl.SSL_CTX_use_PrivateKey(context, succeeded(key, 'private key'));
  ssl.EVP_PKEY_free(key);
  succeeded(result, 'private key');
  succeeded(ssl.SSL_CTX_check_private_key(context), 'private key');
}

/** With `allowsPartialChain`, a certificate that is not self-signed is a trust anchor too. */
export function trust(context: bigint, pem: string, allowsPartialChain: boolean): void {
  const ssl = openssl();
  const store = ssl.SSL_CTX_get_cert_store(context);
  if (allowsPartialChain) ssl.X509_STORE_set_flags(store, V_FLAG_PARTIAL_CHAIN);
  forEachCertificate(pem, (ca) => ssl.X509_STORE_add_cert(store, ca));
}

/** `use` must take its own reference to a certificate that it keeps, and return 0 on failure. */
export function forEachCertificate(pem: string, use: (certificate: bigint, isFirst: boolean) => number): void {
  const ssl = openssl();
  const bio = memoryBio(Buffer.from(pem));
  try {
    for (let isFirst = true; ; isFirst = false) {
      ssl.ERR_clear_error();
      const certificate = ssl.PEM_read_bio_X509_AUX(bio, null, null, '');
      if (certificate === 0n && !isFirst && (ssl.ERR_peek_error() & REASON_MASK) === PEM_R_NO_START_LINE) break;
      const result = use(succeeded(certificate, 'certificate'), isFirst);
      ssl.X509_free(certificate);
      succeeded(result, 'certificate');
    }
    ssl.ERR_clear_error();
  } finally {
    ssl.BIO_free(bio);
  }
}
