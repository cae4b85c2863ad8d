/** The reason for which a deployment or shift has failed enters backups and notifications, so it must contain no token. */
const REASON_MAX_CHARS = 500;

/**
 * Shortens a reason, and removes every word that could be a path or query. A URL keeps its origin. The names of backends, as
 * `pool/id`, remain for the given pools.
 */
export function storedReason(text: string, pools: readonly string[]): string {
  const withoutPath = (word: string): string => {
    const [, pool = ''] = /^\(?([^/?]+)\/[^/?]+$/.exec(word) ?? [];
    if (!/[/?]/.test(word) || pools.includes(pool)) return word;
    const url = /^https?:\/\//.test(word) ? URL.parse(word) : null;
    return `${url?.origin ?? ''}…${/[;,]$/.exec(word)?.[0] ?? ''}`;
  };
  return text.replace(/\S+/g, withoutPath).slice(0, REASON_MAX_CHARS).toWellFormed();
}
