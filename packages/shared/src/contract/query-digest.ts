/** Names the query of a purged URL without revealing it. */
import { hash } from 'node:crypto';
import { targetText } from '../http/index.ts';

export const QUERY_DIGEST_CHARS = 8;

/**
 * Stands for a query in the log, because a query may contain a token or an address. Escapes make no difference. The digest is
 * short, since a collision only removes another page with the same path.
 */
export function queryDigest(query: string): string {
  const decoded = targetText(query)
    .replaceAll('+', ' ')
    .replace(/%([0-9a-f]{2})/gi, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)));
  return hash('sha256', decoded, 'hex').slice(0, QUERY_DIGEST_CHARS);
}
