/** What the cluster needs from the user's DNS. Names are in lower case, and have no final dot. */
import { AcmeError } from '../errors.ts';

export interface TextRecord {
  readonly name: string;
  readonly value: string;
}

/** Both methods can be repeated. Except in a hook, they leave the other values of the name alone. */
export interface DnsProvider {
  add(record: TextRecord, signal: AbortSignal): Promise<void>;
  remove(record: TextRecord, signal: AbortSignal): Promise<void>;
}

/** A hook may replace the other values of the name, so these are validated in turn, with this gap between them. */
export interface DnsHook extends DnsProvider {
  readonly sequenceGapMs: number;
}

/** Reads DNS as the CA sees it, as far as that is possible. */
export interface DnsView {
  /** Returns the target of the name's CNAME, or null. */
  aliasOf(name: string, signal: AbortSignal): Promise<string | null>;
  nameServersOf(name: string, signal: AbortSignal): Promise<NameServer[]>;
  /** Returns the server at this address if the provider has its own way to query it. */
  primaryAt?(address: string, signal: AbortSignal): NameServer | null;
}

export interface NameServer {
  readonly address: string;
  /** True if this may be the server of an internal zone, which never gets the record. */
  readonly isDoubtful?: boolean;
  /** Returns null if the server does not answer. */
  textsOf(name: string): Promise<readonly string[] | null>;
}

/** The order is kept, because the CA has not seen a failure. */
export const providerError = (message: string, retryAfterMs = 0): AcmeError =>
  new AcmeError(message, { code: 'dnsProvider', isTemporary: true, retryAfterMs });
