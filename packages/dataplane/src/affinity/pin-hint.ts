/**
 * A signed hint that names the backend of a learned session, and that the client returns. The request after a login can
 * reach another node or thread before the pin does, and holding the login's response would make traffic wait for the
 * control plane.
 *
 * For a learned cookie, the hint is a second, short-lived cookie. A client that gets its session in a header returns
 * nothing else, so there the hint is a tag at the end of the value. It has no expiry, because the value must not change.
 */
import { joinSessionTag, splitSessionTag } from '@flotilla/shared';
import { type Field, fieldOf } from '../message/field.ts';
import { findCookieKey } from '../routing/parameters.ts';
import { type CookieScope, decodeCookie, encodeCookie } from './cookie.ts';

const NAME = 'FLOTILLA_PIN';
/** Long enough for the pin to be replicated even if a leader must be elected first. */
const MAX_AGE_SECONDS = 30;
/** The hint copies these attributes of the application's cookie, so that browsers send both with the same requests. */
const SCOPE_ATTRIBUTE = /^\s*(?:path|domain|secure|samesite|partitioned)\b/i;

interface LearnedSession {
  readonly affinityKey: string;
  readonly pool: string;
  readonly key: string;
  readonly logNowMs: number;
}

/** The signature covers the session's key, so that a client cannot choose the backend of another session. */
function scopeOf({ affinityKey, pool, key }: LearnedSession): CookieScope {
  return { key: affinityKey, pool: `${pool}\0${key}` };
}

/** Returns the Set-Cookie value that accompanies the application's `setCookie`, or '' if there is no signing key. */
export function hintCookie(session: LearnedSession, backendId: string, setCookie: string): string {
  if (session.affinityKey === '') return '';
  const value = encodeCookie(scopeOf(session), { backendId, expiresMs: session.logNowMs + MAX_AGE_SECONDS * 1_000 });
  const [, ...attributes] = setCookie.split(';');
  const cookie = [`${NAME}=${value}`, ...attributes.filter((attribute) => SCOPE_ATTRIBUTE.test(attribute))];
  return `${cookie.join(';')}; Max-Age=${MAX_AGE_SECONDS}; HttpOnly`;
}

/** Returns the backend ID from a valid hint in the request's Cookie field. */
export function hintedBackend(session: LearnedSession, sent: string | undefined): string | null {
  if (session.affinityKey === '') return null;
  let backendId: string | null = null;
  findCookieKey(sent, NAME, (value) => {
    const content = decodeCookie(scopeOf(session), value);
    if (content !== null && content.expiresMs > session.logNowMs) backendId = content.backendId;
    return backendId !== null;
  });
  return backendId;
}

/** Returns the session's key with a tag that names the backend, or without one if there is no signing key. */
export function taggedKey(session: LearnedSession, backendId: string): string {
  if (session.affinityKey === '') return session.key;
  return joinSessionTag(session.key, encodeCookie(scopeOf(session), { backendId, expiresMs: 0 }));
}

/** Returns the backend ID from a valid tag. */
export function taggedBackend(session: LearnedSession, tag: string): string | null {
  return session.affinityKey === '' ? null : (decodeCookie(scopeOf(session), tag)?.backendId ?? null);
}

/** Replaces the value of each field with this name, in place. */
export function mapValues(fields: Field[], name: string, map: (value: string) => string): void {
  const lowerName = name.toLowerCase();
  for (const [at, field] of fields.entries())
    if (field.isNamed(lowerName)) fields[at] = fieldOf(field.name, map(field.value));
}

/** Gives a backend the key that it has issued. Invalid tags are removed too, so that a pin outlives the signing key. */
export function removeTags(fields: Field[], name: string): void {
  mapValues(fields, name, (value) => splitSessionTag(value).key);
}
