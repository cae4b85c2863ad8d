/** Creates, rotates and decrypts the secrets for TLS session tickets. */
import { randomBytes } from 'node:crypto';
import { isTicketSecretDue, isTicketSecretExpired, TICKET_SECRET_BYTES, type TicketSecret } from '@flotilla/shared';
import type { Draft } from '../../host/cluster-host.ts';
import { isSealed, type Keyring, type Opened, sealedWith } from '../../secrets/keyring.ts';
import type { Sealing } from '../../secrets/seal-draft.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { CURRENT, PREVIOUS, type TicketSecretRow } from './state/tables.ts';

const createSecret = (): string => randomBytes(TICKET_SECRET_BYTES).toString('hex');

/** No secret of the configuration can have this name, so the ciphertext cannot be moved to one. */
const ownerOf = (createdMs: number): string => `for session tickets of ${createdMs}`;

function open(keyring: Keyring, { sealed, createdMs }: TicketSecretRow): Opened {
  // A leader that lacks the key must not expose the sessions of nodes that have it.
  if (keyring.currentId !== null && !isSealed(sealed, 'secret'))
    return { ok: false, reason: 'was stored in plain text by a leader without an encryption key' };
  return keyring.open(ownerOf(createdMs), sealed, 'secret');
}

/**
 * Returns the command that the leader must propose, if any. A secret that is not encrypted with the leader's newest key
 * is replaced instead of re-encrypted: it may have been exposed, and losing it costs each client only one handshake.
 */
export function rotationDraft(
  state: ReadonlyState,
  { keyring, required }: Sealing,
  nowMs: number,
): Extract<Draft, { readonly type: 'tickets.rotate' }> | null {
  if (required && keyring.currentId === null) return null;
  const row = state.ticketSecrets.get(CURRENT);
  const isValid = row !== undefined && !isTicketSecretExpired(row, nowMs);
  // The other nodes would ignore a replacement in plain text.
  if (isValid && keyring.currentId === null && isSealed(row.sealed, 'secret')) return null;
  const isUsable = isValid && sealedWith(row.sealed, 'secret') === keyring.currentId && open(keyring, row).ok;
  if (isUsable && !isTicketSecretDue(row, nowMs)) return null;
  const sealed = keyring.seal(ownerOf(nowMs), createSecret(), 'secret');
  return { type: 'tickets.rotate', sealed, createdMs: nowMs, keepsReplaced: isUsable };
}

/** Provides the secrets for this node's proxy threads: those of the cluster, or else random ones that stay in memory. */
export class NodeTicketSecrets {
  readonly #keyring: Keyring;
  readonly #onError: (reason: string) => void;
  /** The decrypted rows, by their stored text. */
  #opened = new Map<string, Opened>();
  #own: readonly TicketSecret[] = [];

  constructor(keyring: Keyring, onError: (reason: string) => void) {
    this.#keyring = keyring;
    this.#onError = onError;
  }

  /** Returns at least one secret. The newest comes first. */
  read(state: ReadonlyState, nowMs: number): readonly TicketSecret[] {
    const isValid = (secret: Pick<TicketSecret, 'createdMs'>): boolean => !isTicketSecretExpired(secret, nowMs);
    const rows = [CURRENT, PREVIOUS].flatMap((key) => state.ticketSecrets.get(key) ?? []).filter(isValid);
    this.#opened = new Map(rows.map((row) => [row.sealed, this.#opened.get(row.sealed) ?? this.#open(row)]));
    const shared = rows.flatMap(({ sealed, createdMs }) => {
      const opened = this.#opened.get(sealed);
      return opened?.ok === true ? { secret: opened.text, createdMs } : [];
    });
    this.#own = this.#own.filter(isValid);
    const [newest] = this.#own;
    if (shared.length === 0 && (newest === undefined || isTicketSecretDue(newest, nowMs)))
      this.#own = [{ secret: createSecret(), createdMs: nowMs }, ...this.#own.slice(0, 1)];
    // The node's own secrets still resume the sessions that began before the cluster had one.
    return [...shared, ...this.#own];
  }

  #open(row: TicketSecretRow): Opened {
    const opened = open(this.#keyring, row);
    if (!opened.ok) this.#onError(opened.reason);
    return opened;
  }
}
