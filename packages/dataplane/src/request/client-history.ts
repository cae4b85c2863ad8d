/** What the requests of a client connection leave for later ones. Everything else ends with its request. */
import { hashOfHost, NO_HOST_HASH } from '../base/busiest/busiest.ts';
import { type Field, FieldName, NO_FIELDS, retainedTogether } from '../message/field.ts';
import { hostName } from '../message/host.ts';
import type { Backend } from '../routing/table.ts';
import type { UpstreamHandle } from '../upstream/user.ts';

export const FORWARDED_FOR = new FieldName('X-Forwarded-For');
export const FORWARDED_PROTO = new FieldName('X-Forwarded-Proto');
export const FORWARDED_HOST = new FieldName('X-Forwarded-Host');
export const REAL_IP = new FieldName('X-Real-IP');

/** A backend connection that serves only one client, after connection-based authentication. */
export interface Dedicated {
  readonly connection: UpstreamHandle;
  readonly backend: Backend;
}

export class ClientHistory {
  #requestCount = 0;
  #dedicated: Dedicated | null = null;
  /** The Host header for which the fields below are cached. Consecutive requests usually have the same one. */
  #authority = '';
  #hostName = '';
  #hostHash = NO_HOST_HASH;
  #peerFields = NO_FIELDS;
  #peerFieldsUseCount = 0;

  /** Includes the current request. */
  get requestCount(): number {
    return this.#requestCount;
  }

  get dedicated(): Dedicated | null {
    return this.#dedicated;
  }

  countRequest(): void {
    this.#requestCount++;
  }

  /** Closes the previous dedicated connection, unless it is the same. */
  setDedicated(next: Dedicated | null): void {
    if (this.#dedicated?.connection !== next?.connection) this.#dedicated?.connection.destroy();
    this.#dedicated = next;
  }

  hostName(authority: string): string {
    this.#cacheFor(authority);
    return this.#hostName;
  }

  /** `name` is a result of `hostName`. With HTTP/2, a request for another host may have begun since then. */
  hostHash(name: string): number {
    return name === this.#hostName ? this.#hostHash : hashOfHost(name);
  }

  /** Returns the forwarding headers that depend only on the connection and the host. */
  peerFields(peer: string, scheme: string, authority: string): readonly Field[] {
    this.#cacheFor(authority);
    const useCount = ++this.#peerFieldsUseCount;
    if (useCount === 1) {
      const fields = [FORWARDED_FOR.with(peer), FORWARDED_PROTO.with(scheme)];
      if (authority !== '') fields.push(FORWARDED_HOST.with(authority));
      fields.push(REAL_IP.with(peer));
      this.#peerFields = fields;
    }
    // The copy would be wasted on a connection with only one request.
    else if (useCount === 2) this.#peerFields = retainedTogether(this.#peerFields);
    return this.#peerFields;
  }

  #cacheFor(authority: string): void {
    if (authority === this.#authority) return;
    this.#authority = authority;
    this.#hostName = hostName(authority);
    this.#hostHash = hashOfHost(this.#hostName);
    this.#peerFieldsUseCount = 0;
  }
}
