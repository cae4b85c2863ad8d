/**
 * Holds a proxy thread's secrets for TLS session tickets, and chooses the ticket key of each handshake.
 *
 * Without a callback, a TLS server has one ticket key, for the ticket that it is offered and for those that it issues. So
 * the key is chosen from the ClientHello: the ticket's own key resumes the session, and any other key leads to a full
 * handshake. Each secret gives two keys, so that another one always exists. A resumed session gets its next tickets from
 * the same key, and therefore ends with its secret.
 */
import { randomBytes } from 'node:crypto';
import type { TlsSettings } from '@flotilla/native';
import { isTicketSecretExpired, TICKET_SECRET_BYTES, type TicketSecret } from '@flotilla/shared';
import { TicketKey } from './tls-ticket-key.ts';

type KeyPair = readonly [main: TicketKey, alternate: TicketKey];

interface Entry extends TicketSecret {
  /** By session ID context. */
  readonly keys: Map<string, KeyPair>;
}

export class SessionTickets {
  /** Newest first. */
  #entries: readonly Entry[] = [];

  /** Takes the secrets, newest first, and forgets all others. */
  replace(secrets: readonly TicketSecret[]): void {
    this.#entries = secrets.map((secret) => ({ ...secret, keys: new Map() }));
  }

  /** `ticket` is the one that the client offers. */
  keyFor(ticket: Buffer | undefined, settings: TlsSettings, nowMs: number): TicketKey {
    const keys: TicketKey[] = [];
    for (const entry of this.#validEntries(nowMs)) keys.push(...keysOf(entry, settings.sessionIdContext));
    const offered = ticket && keys.find((key) => key.matches(ticket));
    if (ticket !== undefined && offered !== undefined && mayResume(offered, ticket, settings, nowMs)) return offered;
    return keys.find((key) => key !== offered) as TicketKey;
  }

  /** If the control thread has sent no secret that is still valid, this thread uses one of its own. */
  #validEntries(nowMs: number): readonly Entry[] {
    this.#entries = this.#entries.filter((entry) => !isTicketSecretExpired(entry, nowMs));
    if (this.#entries.length === 0)
      this.replace([{ secret: randomBytes(TICKET_SECRET_BYTES).toString('hex'), createdMs: nowMs }]);
    return this.#entries;
  }
}

function keysOf({ secret, keys }: Entry, context: string): KeyPair {
  return keys.getOrInsertComputed(context, () => [
    new TicketKey(secret, `${context} main`),
    new TicketKey(secret, `${context} alternate`),
  ]);
}

/** A resumed session keeps its client certificate, so a client could never present the replacement of an expired one. */
function mayResume(key: TicketKey, ticket: Buffer, { clientCa }: TlsSettings, nowMs: number): boolean {
  return clientCa === '' || nowMs < key.certificateExpiryMs(ticket);
}
