/** Opens plain or TLS sockets to a backend, with a PROXY header if the pool is configured for one. */
import type { LookupFunction } from 'node:net';
import { backendTlsName, type BackendTls, type UpstreamSpec } from '@flotilla/shared';
import { type BackendCredentials, isLocalShortage } from '@flotilla/shared/runtime';
import type { ProxiedAddresses } from '../base/connection.ts';
import { ERROR, type HttpError } from '../message/errors.ts';
import { RESUMPTION_PAUSE_MS } from '../limits.ts';
import type { Certificates } from '../routing/certificate-store.ts';
import { type DialTarget, rotatingLookup } from '../wire/dial-lookup.ts';
import { dialPlain } from '../wire/dial-plain.ts';
import { dialTls } from '../wire/dial-tls.ts';
import { currentLoop } from '../wire/io-loop.ts';
import type { DialedWire, Receiver, Wire } from '../wire/wire.ts';
import { proxyHeader } from './proxy-header-out.ts';

export interface DialEvents extends Receiver {
  /**
   * Addresses for the PROXY header before a TLS handshake, or null if the request was canceled. Without TLS, the header
   * is sent with the first request.
   */
  addresses(): ProxiedAddresses | null;
  /** Called when the connection is established, after the TLS handshake if there is one. */
  connected(): void;
}

interface Resumption {
  session?: Buffer | undefined;
}

/** Opens connections with a pool's upstream settings. Created once per configuration, not per connection. */
export class Dialer {
  readonly spec: UpstreamSpec;
  readonly context: BackendCredentials | null;
  readonly #lookup: LookupFunction | undefined;
  /** The backend's most recent TLS session. Node.js and native wires store it in different formats. */
  readonly #resumption: Record<'node' | 'native', Resumption> = { node: {}, native: {} };
  #resumesFromMs = 0;

  constructor(spec: UpstreamSpec, context: BackendCredentials | null) {
    this.spec = spec;
    this.context = context;
    this.#lookup = spec.rotateAddresses ? rotatingLookup() : undefined;
  }

  dial({ host, port, access }: DialTarget, events: DialEvents): Wire {
    const target = { host, port, access, lookup: this.#lookup };
    const { tls } = this.spec;
    if (tls === null || this.context === null) {
      const socket = dialPlain(target, events);
      socket.once('connect', () => events.connected());
      return socket;
    }
    const { proxyProtocol } = this.spec;
    const header = (): string => {
      const addresses = events.addresses();
      return proxyProtocol === 'none' || addresses === null ? '' : proxyHeader(proxyProtocol, addresses);
    };
    const resumption: Resumption =
      performance.now() < this.#resumesFromMs ? {} : this.#resumption[currentLoop() === null ? 'node' : 'native'];
    const options = {
      credentials: this.context,
      name: backendTlsName(host, tls.serverName),
      altNames: tls.subjectAltNames,
      verify: tls.verify,
      alpn: alpnOf(this.spec.protocol),
      resumption,
      preface: proxyProtocol === 'none' ? null : header,
    };
    const socket = dialTls(target, options, events);
    if (resumption.session !== undefined) this.#forgetOnFailure(socket, resumption);
    socket.once('secureConnect', () => events.connected());
    return socket;
  }

  /**
   * Some backends issue sessions but fail each handshake that offers one, such as OpenSSL with client certificates and
   * no session ID context. Without a pause, every second connection to them would still fail.
   */
  #forgetOnFailure(socket: DialedWire, resumption: Resumption): void {
    let isSecured = false;
    const forget = (): void => {
      if (!isSecured) resumption.session = undefined;
    };
    socket.once('secureConnect', () => (isSecured = true));
    // A retry can begin before `close`.
    socket.once('end', forget);
    socket.once('close', forget);
    socket.once('error', (error: NodeJS.ErrnoException) => {
      if (!isSecured && connectError(error, this.spec) === ERROR.tlsFailure)
        this.#resumesFromMs = performance.now() + RESUMPTION_PAUSE_MS;
    });
  }
}

function alpnOf(protocol: UpstreamSpec['protocol']): string {
  switch (protocol) {
    case 'h2':
      return 'h2';
    // h2c does not use TLS, so it never gets here.
    case 'h2c':
    case 'http1':
      return 'http/1.1';
  }
}

const NONE = {};
const credentials = new WeakMap<object, WeakMap<object, BackendCredentials>>();

/** Returns the certificates that `tls` names. The object stays the same while they are unchanged. */
export function credentialsOf(tls: BackendTls, certificates: Certificates): BackendCredentials {
  const ca = certificates.get(tls.ca);
  const client = certificates.get(tls.clientCertificate);
  const byClient = credentials.getOrInsertComputed(ca ?? NONE, () => new WeakMap());
  return byClient.getOrInsertComputed(client ?? NONE, () => ({ ca, client }));
}

/** Classifies an error during connection setup as a shortage of this node, a connect failure or a TLS failure. */
export function connectError(error: NodeJS.ErrnoException, spec: UpstreamSpec): HttpError {
  if (isLocalShortage(error)) return ERROR.noSocket;
  // An AggregateError means that connecting failed for all addresses of a host name.
  const isTcp = error.syscall === 'connect' || error.syscall === 'getaddrinfo' || error instanceof AggregateError;
  return spec.tls !== null && !isTcp ? ERROR.tlsFailure : ERROR.connectFailure;
}
