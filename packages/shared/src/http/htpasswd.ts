/** Parses a list of users in the format of `htpasswd`. */

/** Costs are limited, because one check delays all others: bcrypt to 17 like `htpasswd`, SHA-crypt to 7 digits. */
const SUPPORTED_HASHES = [
  /^\$2[aby]\$(0[4-9]|1[0-7])\$[./A-Za-z0-9]{53}$/,
  /^\$apr1\$[!-#%-~]{1,8}\$[./A-Za-z0-9]{22}$/,
  /^\$5\$(rounds=[1-9]\d{3,6}\$)?(?!rounds=)[!-#%-~]{1,16}\$[./A-Za-z0-9]{43}$/,
  /^\$6\$(rounds=[1-9]\d{3,6}\$)?(?!rounds=)[!-#%-~]{1,16}\$[./A-Za-z0-9]{86}$/,
  /^\{SHA\}[+/A-Za-z0-9]{27}=$/,
];

interface Htpasswd {
  /** The hash of each user. */
  readonly hashes: ReadonlyMap<string, string>;
  /** The numbers of the lines that are malformed, have an unsupported hash, or repeat a user. */
  readonly ignoredLines: readonly number[];
}

export function parseHtpasswd(text: string): Htpasswd {
  const hashes = new Map<string, string>();
  const ignoredLines: number[] = [];
  const seen = new Set<string>();
  for (const [at, untrimmed] of text.split('\n').entries()) {
    // This also removes a carriage return and a byte order mark.
    const line = untrimmed.trim();
    if (line === '' || line.startsWith('#')) continue;
    // A third field is a comment.
    const [user = '', hash = ''] = line.split(':', 2);
    // Headers lose trailing spaces, so the backend would take "admin " for "admin".
    const isValidUser = user !== '' && user === user.trimEnd() && !seen.has(user);
    // As in Apache, only the first line of a user counts, even if it is unusable.
    seen.add(user);
    if (isValidUser && SUPPORTED_HASHES.some((pattern) => pattern.test(hash))) hashes.set(user, hash);
    else ignoredLines.push(at + 1);
  }
  return { hashes, ignoredLines };
}
