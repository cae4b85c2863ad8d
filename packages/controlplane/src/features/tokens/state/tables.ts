/** The replicated tables of API tokens. */
import type { TokenScope } from '@flotilla/shared';
import type { Table } from '../../../state/table.ts';

/** Either `role` or `scope` is null. */
export interface TokenRow {
  /** SHA-256 in hex. The token has 256 random bits, so the hash does not reveal it. */
  readonly hash: string;
  readonly role: 'viewer' | 'operator' | 'admin' | null;
  readonly scope: TokenScope | null;
  readonly createdAt: number;
  readonly createdBy: string;
  readonly expiresAt: number | null;
}

export interface TokenPeriod {
  readonly actor: string;
  readonly apps: readonly string[];
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface TokensTables {
  /** By name. */
  readonly apiTokens: Table<TokenRow>;
  /** Only below feature level 12: the `apps` of the token that has last stored an item, by keys such as `secret/users`. */
  readonly scopedItems: Table<readonly string[]>;
  /** The rows of `scopedItems` that the secrets of a revision had before it, by revision. */
  readonly formerOwners: Table<readonly { readonly secret: string; readonly apps: readonly string[] | null }[]>;
  /** The latest tokens for apps that have ended, by log index, so that their teams keep their changes and guards. */
  readonly formerTokens: Table<TokenPeriod>;
}

declare module '../../../state/state.ts' {
  interface Tables extends TokensTables {}
}

declare module '../../../state/result.ts' {
  interface Notices {
    /** The name of a token that was created or revoked. */
    readonly tokens: string;
  }
}
