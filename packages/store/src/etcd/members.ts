/** Holds a connection to each member of the etcd cluster, and tracks which member to use. */
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { Client, credentials } from '@grpc/grpc-js';
import type { ChannelCredentials, Metadata } from '@grpc/grpc-js';
import { errorText, formatHostPort } from '@flotilla/shared';
import { StoreError } from '../port.ts';
import { type Method, WATCH } from './api.ts';
import { RESPONSE_MAX_BYTES, PING_EVERY_MS, PING_TIMEOUT_MS, RECONNECT_MS, RESOLVE_EVERY_MS } from './limits.ts';
import type { EtcdOptions, EtcdTls } from './options.ts';

export interface UnaryCall<Request, Response> {
  readonly method: Method<Request, Response>;
  readonly request: Request;
  readonly metadata: Metadata;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * A placeholder server name, because SNI does not allow IP addresses. `secure` verifies the certificate against the
 * address.
 */
const PLACEHOLDER_SERVER_NAME = 'etcd';

export class Member {
  /** The member's address, for error messages. */
  readonly address: string;
  readonly #client: Client;

  constructor(host: string, port: number, tls: EtcdTls | null) {
    this.address = formatHostPort({ host, port });
    this.#client = new Client(`dns:${this.address}`, tls === null ? credentials.createInsecure() : secure(host, tls), {
      'grpc.max_receive_message_length': RESPONSE_MAX_BYTES,
      'grpc.initial_reconnect_backoff_ms': RECONNECT_MS.min,
      'grpc.max_reconnect_backoff_ms': RECONNECT_MS.max,
      'grpc.dns_min_time_between_resolutions_ms': RESOLVE_EVERY_MS,
      'grpc.keepalive_time_ms': PING_EVERY_MS,
      'grpc.keepalive_timeout_ms': PING_TIMEOUT_MS,
      // HTTP proxies are not meant for database traffic, and DNS has no gRPC service config for etcd.
      'grpc.enable_http_proxy': 0,
      'grpc.service_config_disable_resolution': 1,
      ...(isIP(host) === 0 ? {} : { 'grpc.ssl_target_name_override': PLACEHOLDER_SERVER_NAME }),
    });
  }

  /** Makes a unary call. Throws a `ServiceError`. */
  request<Request, Response>({
    method,
    request,
    metadata,
    timeoutMs,
    signal,
  }: UnaryCall<Request, Response>): Promise<Response> {
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + timeoutMs };
      const call = this.#client.makeUnaryRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        metadata,
        options,
        (error, response) => {
          signal?.removeEventListener('abort', cancel);
          if (error !== null) reject(error);
          else resolve(response as Response);
        },
      );
      const cancel = (): void => call.cancel();
      signal?.addEventListener('abort', cancel, { once: true });
      if (signal?.aborted === true) cancel();
    });
  }

  /** Opens a bidirectional stream. */
  openWatch(metadata: Metadata) {
    return this.#client.makeBidiStreamRequest(WATCH.path, WATCH.requestSerialize, WATCH.responseDeserialize, metadata);
  }

  close(): void {
    this.#client.close();
  }
}

function secure(host: string, { caPem, certPem, keyPem }: EtcdTls): ChannelCredentials {
  const buffer = (pem: string | null): Buffer | null => (pem === null ? null : Buffer.from(pem));
  try {
    return credentials.createSsl(buffer(caPem), buffer(keyPem), buffer(certPem), {
      checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate),
    });
  } catch (error) {
    throw new StoreError('refused', `the certificates or the key for etcd cannot be used: ${errorText(error)}`);
  }
}

export class Members {
  readonly #members: readonly Member[];
  #at = 0;

  constructor({ endpoints, tls }: EtcdOptions) {
    this.#members = endpoints.map(({ host, port }) => new Member(host, port, tls));
  }

  get count(): number {
    return this.#members.length;
  }

  /** The member to use. It stays the same until it fails. */
  get current(): Member {
    return this.#members[this.#at] as Member;
  }

  /** Moves on to the next member if `member` is still current, so that concurrent failures advance only once. */
  markFailed(member: Member): void {
    if (member === this.current) this.#at = (this.#at + 1) % this.count;
  }

  prefer(member: Member): void {
    if (this.#members.includes(member)) this.#at = this.#members.indexOf(member);
  }

  close(): void {
    for (const member of this.#members) member.close();
  }
}
