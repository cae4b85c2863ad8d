/** Authenticates the tokens in this node's copy of the state, which needs no quorum. Their uses are kept only in memory. */
import { setMaxListeners } from 'node:events';
import type { Caller } from '../../api/auth.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { actorOf } from './state/tokens.ts';

interface Known {
  readonly caller: Caller;
  readonly expiresAt: number;
  readonly revocation: AbortController;
  lastUsedMs: number | null;
}

export class KnownTokens {
  readonly sinceMs = Date.now();
  /** By hash. */
  #known = new Map<string, Known>();
  #digest = '';

  find(state: ReadonlyState, hash: string): Caller | null {
    this.follow(state);
    const known = this.#known.get(hash);
    if (known === undefined || known.expiresAt <= Date.now()) return null;
    known.lastUsedMs = Date.now();
    return known.caller;
  }

  lastUsedMs(hash: string): number | null {
    return this.#known.get(hash)?.lastUsedMs ?? null;
  }

  /** Ends the open requests of the tokens that have been revoked. */
  follow({ apiTokens }: ReadonlyState): void {
    const digest = `${apiTokens.lo}.${apiTokens.hi}`;
    if (digest === this.#digest) return;
    this.#digest = digest;
    const before = this.#known;
    this.#known = new Map();
    for (const [name, row] of apiTokens.entries()) {
      const revocation = new AbortController();
      // Each watcher adds a listener, and the number of watchers is limited elsewhere.
      setMaxListeners(0, revocation.signal);
      const { hash, role, scope, createdAt, expiresAt } = row;
      const caller = {
        role: role ?? 'operator',
        actor: actorOf(name, row),
        revoked: revocation.signal,
        ...(scope && { scope: { ...scope, createdAt } }),
      };
      this.#known.set(
        hash,
        before.get(hash) ?? { caller, expiresAt: expiresAt ?? Infinity, revocation, lastUsedMs: null },
      );
    }
    for (const [hash, { revocation }] of before) if (!this.#known.has(hash)) revocation.abort();
  }

  /** Expiry follows the machine's clock, because log time stands still without a quorum. */
  endExpired(): void {
    const nowMs = Date.now();
    for (const { expiresAt, revocation } of this.#known.values()) if (expiresAt <= nowMs) revocation.abort();
  }
}
