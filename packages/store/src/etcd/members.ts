/** The members of the etcd cluster: a connection to each, and the one to ask. */
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { Client, credentials } from '@grpc/grpc-js';
import type { ChannelCredentials, Metadata } from '@grpc/grpc-js';
import { errorText } from '@flotilla/shared';
import { StoreError } from '../port.ts';
import { ANSWER_MAX_BYTES, PING_EVERY_MS, PING_TIMEOUT_MS, RECONNECT_MS, RESOLVE_EVERY_MS } from './limits.ts';
import type { EtcdOptions, EtcdTls } from './options.ts';
import { Message } from './protobuf.ts';

export interface Question {
  readonly method: string;
  readonly request: Buffer;
  readonly metadata: Metadata;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** TLS has no server names that are addresses, and Node.js refuses them; `secure` compares the certificate with the address. */
const NAME_OF_ADDRESSES = 'etcd';

const asIs = (bytes: Buffer): Buffer => bytes;
const received = (bytes: Buffer): Message => new Message(bytes);

export class Member {
  /** For messages. */
  readonly address: string;
  readonly #client: Client;

  constructor(host: string, port: number, tls: EtcdTls | null) {
    this.address = isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`;
    this.#client = new Client(`dns:${this.address}`, tls === null ? credentials.createInsecure() : secure(host, tls), {
      'grpc.max_receive_message_length': ANSWER_MAX_BYTES,
      'grpc.initial_reconnect_backoff_ms': RECONNECT_MS.least,
      'grpc.max_reconnect_backoff_ms': RECONNECT_MS.most,
      'grpc.dns_min_time_between_resolutions_ms': RESOLVE_EVERY_MS,
      'grpc.keepalive_time_ms': PING_EVERY_MS,
      'grpc.keepalive_timeout_ms': PING_TIMEOUT_MS,
      // A proxy for web pages leads to no database, and name servers have no settings for it.
      'grpc.enable_http_proxy': 0,
      'grpc.service_config_disable_resolution': 1,
      ...(isIP(host) === 0 ? {} : { 'grpc.ssl_target_name_override': NAME_OF_ADDRESSES }),
    });
  }

  /** Throws a `ServiceError`. */
  ask({ method, request, metadata, timeoutMs, signal }: Question): Promise<Message> {
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + timeoutMs };
      const call = this.#client.makeUnaryRequest(
        method,
        asIs,
        received,
        request,
        metadata,
        options,
        (error, answer) => {
          signal?.removeEventListener('abort', cancel);
          if (error !== null) reject(error);
          else resolve(answer as Message);
        },
      );
      const cancel = (): void => call.cancel();
      signal?.addEventListener('abort', cancel, { once: true });
      if (signal?.aborted === true) cancel();
    });
  }

  /** Both sides send messages until one ends it. */
  converse(method: string, metadata: Metadata) {
    return this.#client.makeBidiStreamRequest(method, asIs, received, metadata);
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

  /** The first one, until it failed. */
  get current(): Member {
    return this.#members[this.#at] as Member;
  }

  /** After a failure; many calls may fail at once, and the next member is not to be blamed for them. */
  leave(member: Member): void {
    if (member === this.current) this.#at = (this.#at + 1) % this.count;
  }

  prefer(member: Member): void {
    if (this.#members.includes(member)) this.#at = this.#members.indexOf(member);
  }

  close(): void {
    for (const member of this.#members) member.close();
  }
}
