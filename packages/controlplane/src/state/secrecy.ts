/** How a feature declares which parts of its tables must not leave the node. */
import type { Section } from './table.ts';

/** For a table whose rows are needed without their secrets. The functions must not modify the row. */
export interface Redaction<V> {
  /** Returns the row for a backup without secrets. */
  readonly redact?: (row: V) => V;
  /** Returns the row for every backup, also one with secrets. */
  readonly invalidate?: (row: V) => V;
  /** Keeps the keys out of the comparison of diverged replicas, whose result every viewer can read. */
  readonly hidesKeys?: true;
}

/**
 * `public`: no key or row contains a secret. `secret`: only a backup with secrets has the table. A value that is
 * encrypted, or from which a key is derived, counts as a secret.
 */
export type Secrecy<V> = 'public' | 'secret' | Redaction<V>;

/** One declaration for each table of the interface `T`. */
export type SecrecyOf<T> = { readonly [K in keyof T]-?: Secrecy<T[K] extends Section<infer V> ? V : never> };

/** Replaces a secret in a command that is printed. */
export const REDACTED = '(secret)';

/** The redaction of a command whose schema has no room for a secret. */
export const unredacted = <C>(command: C): C => command;
