/** Evaluates the `requiredClaims` and `claimHeaders` of the `jwt` and `oidc` filters. */
import { fieldText, type FilterConfigOf, type HeaderField } from '@flotilla/shared';

export type Claims = Readonly<Record<string, unknown>>;
type ClaimRules = Pick<FilterConfigOf<'jwt'>, 'requiredClaims' | 'claimHeaders'>;

/** Claims whose text is a list separated by spaces (RFC 8693 §4.2). */
const SCOPE_CLAIMS = new Set(['scope', 'scp']);
/** Text that a header cannot carry unchanged. Unquoted, the user "admin\n" would reach the backend as "admin". */
const NEEDS_QUOTES = /\p{Cc}|^[\s"]|\s$/u;

/** Turns large integers into text. Rounded to a double, the 64-bit IDs of different users would become equal. */
export function parseClaims(json: string): Claims {
  if (!/\d{16}/.test(json)) return JSON.parse(json) as Claims;
  return JSON.parse(json, (_, value: unknown, { source = '' }: { source?: string } = {}) =>
    /^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? source : value,
  ) as Claims;
}

/** Returns the claims of a token that has already been validated. */
export const claimsOfToken = (token: string): Claims =>
  parseClaims(new TextDecoder().decode(Buffer.from(token.split('.')[1] ?? '', 'base64url')));

export function hasRequiredClaims({ requiredClaims }: ClaimRules, claims: Claims): boolean {
  return requiredClaims.every(({ claim, values }) => {
    const found = claimAt(claims, claim);
    const items: unknown[] = typeof found === 'string' && SCOPE_CLAIMS.has(claim) ? found.split(' ') : [found].flat();
    return items.some((item) => isScalar(item) && values.includes(String(item)));
  });
}

/** Returns no header for a claim that is absent or null. */
export function claimFields({ claimHeaders }: ClaimRules, claims: Claims): HeaderField[] {
  const fields: HeaderField[] = [];
  for (const [name, claim] of Object.entries(claimHeaders)) {
    const value = claimAt(claims, claim);
    if (value !== undefined && value !== null) fields.push([name, fieldText(claimText(value))]);
  }
  return fields;
}

/** A dot can also be part of a name, because some providers name claims by URLs. The longest name takes precedence. */
function claimAt(parent: unknown, path: string): unknown {
  if (typeof parent !== 'object' || parent === null) return undefined;
  for (let end = path.length; end > 0; end = path.lastIndexOf('.', end - 1)) {
    const name = path.slice(0, end);
    if (!Object.hasOwn(parent, name)) continue;
    const value = (parent as Claims)[name];
    return end === path.length ? value : claimAt(value, path.slice(end + 1));
  }
  return undefined;
}

function claimText(value: unknown): string {
  if (isScalar(value)) return scalarText(String(value));
  if (!Array.isArray(value) || !value.every(isScalar)) return JSON.stringify(value);
  const items = value.map(String);
  return items.map((item) => (/[,"]/.test(item) ? JSON.stringify(item) : scalarText(item))).join(',');
}

const scalarText = (text: string): string => (NEEDS_QUOTES.test(text) ? JSON.stringify(text) : text);

const isScalar = (value: unknown): value is string | number | boolean =>
  typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';
