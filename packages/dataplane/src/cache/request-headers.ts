/** Classifies the headers of a request by what they mean to the cache, and removes cookies from them. */
import { trimBlanks } from '../message/field-lists.ts';
import { foldName } from '../message/field-names.ts';

/** Every API names its credentials differently, so this errs on the side of too many. */
const CREDENTIAL_NAME =
  /^(?!user-agent$|sec-).*(auth|token|key|secret|session|jwt|user|passw|credential|signature|cert|cf-access-|identity|principal|oidc|email|login|subject|-[cd]n$)/;
/**
 * Servers respond differently to these without always naming them in `Vary`, so one client could poison an entry for all
 * others. Frameworks let most of them replace the host, the path, the method or the format of the page.
 */
const KEYED_NAME =
  /^(x-(forwarded-|original-|rewrite-|http-method|method-|host$|url-scheme|middleware-|now-route|matched-path|invoke-|nextjs-|react-router-)|next-|content-security-policy|(forwarded|front-end-https|rsc|origin)$)/;
const CONDITION_NAME = /^(if-none-match|if-modified-since|if-range|range)$/;
const PRECONDITION_NAME = /^(if-match|if-unmodified-since)$/;

export const KIND = {
  plain: 0,
  credential: 1,
  keyed: 2,
  condition: 3,
  precondition: 4,
  cacheControl: 5,
  accept: 6,
} as const;
const KINDS_MAX_COUNT = 1_024;
const kinds = new Map<string, number>();

function classify(name: string): number {
  const folded = foldName(name);
  if (CREDENTIAL_NAME.test(folded)) return KIND.credential;
  // Addresses differ for each client, and a backend that uses them has to say `private`.
  if (KEYED_NAME.test(folded) && !folded.endsWith('-for')) return KIND.keyed;
  if (CONDITION_NAME.test(folded)) return KIND.condition;
  if (PRECONDITION_NAME.test(folded)) return KIND.precondition;
  return folded === 'cache-control' ? KIND.cacheControl : folded === 'accept' ? KIND.accept : KIND.plain;
}

export function kindOf(name: string): number {
  let kind = kinds.get(name);
  if (kind !== undefined) return kind;
  if (kinds.size >= KINDS_MAX_COUNT) kinds.clear();
  // The name is a slice, which would keep the text of its whole head alive.
  kinds.set(name.split('').join(''), (kind = classify(name)));
  return kind;
}

/** Returns the value of a Cookie header without some of its `name=value` pairs. */
export function withoutCookies(cookies: string, isRemoved: (pair: string) => boolean): string {
  const pairs = cookies.split(';').map((pair) => trimBlanks(pair));
  return pairs.filter((pair) => pair !== '' && !isRemoved(pair)).join('; ');
}
