/**
 * Parses and hashes API tokens of the forms `role:TOKEN`, `role@owner:TOKEN` and `role:sha256:HEX`, from a
 * comma-separated list or from a file with one per line.
 */
import { createHash } from 'node:crypto';
import type { ApiRole, ApiToken } from '@flotilla/controlplane';
import type { Logger } from '@flotilla/shared/runtime';
import type { SettingKey } from './definitions.ts';
import type { Reader } from './reader.ts';

const ITEM = /^(admin|operator|viewer)(?:@([a-z0-9][a-z0-9._-]{0,39}))?[:=](\S+)$/;
const HASHED = /^sha256:([0-9a-fA-F]{64})$/;
/** Stands in for a malformed `sha256:` entry and matches no token. Dropping the entry could disable authentication. */
const UNMATCHED_HASH = '0'.repeat(64);

export interface ReadTokens {
  readonly hashed: readonly ApiToken[];
  /** The first admin token given in plain text, for joining a cluster, or null if there is none. */
  readonly firstAdmin: string | null;
}

export function readTokens(reader: Pick<Reader, 'text' | 'file' | 'report'>): ReadTokens {
  const listed = (reader.text('apiTokens') ?? '').split(',');
  const lines = (reader.file('apiTokensFile') ?? '').split('\n').map((line) => line.replace(/^\s*#.*/, ''));
  const tokens: ApiToken[] = [];
  let firstAdmin: string | null = null;
  const read = (key: SettingKey, what: string, item: string): void => {
    const match = ITEM.exec(item);
    // Never include the token in the error message.
    if (match === null)
      return reader.report(key, `${what} is not admin:TOKEN, operator:TOKEN or viewer:TOKEN (admin@owner:TOKEN)`);
    const [, role, label = '', token = ''] = match;
    const hashed = token.startsWith('sha256:') ? (HASHED.exec(token)?.[1]?.toLowerCase() ?? UNMATCHED_HASH) : undefined;
    const hash = hashed ?? createHash('sha256').update(token).digest('hex');
    tokens.push({ role: role as ApiRole, hash, label, isPlain: hashed === undefined });
    if (role === 'admin' && hashed === undefined) firstAdmin ??= token;
  };
  for (const [at, item] of numbered(listed)) read('apiTokens', `item ${at}`, item);
  for (const [at, item] of numbered(lines)) read('apiTokensFile', `line ${at}`, item);
  return { hashed: tokens, firstAdmin };
}

/** A malformed hash is not an error, because it must not keep a node from starting after an upgrade. */
export function warnOfMalformedTokens(tokens: readonly ApiToken[], log: Pick<Logger, 'warn'>): void {
  for (const { hash, role, label } of tokens)
    if (hash === UNMATCHED_HASH)
      log.warn({ role, owner: label }, 'an API token cannot be used; write 64 hexadecimal digits after "sha256:"');
}

function numbered(items: readonly string[]): (readonly [number, string])[] {
  return items.map((item, at) => [at + 1, item.trim()] as const).filter(([, item]) => item !== '');
}
